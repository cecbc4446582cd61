#include "consensus/failover/planned_stop.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>

#include "consensus/replication/heartbeat_mark.h"
#include "truss/server/errors.h"

/// Lets a member stop without losing a write. After begin(), proceed() passes through these states:
/// 1. Polling: a leader asks the other voters for their health, and ranks them as successors.
/// 2. Transferring: transfer() tries each successor once, until one takes over.
/// 3. Draining: drain() waits while this member relays the writes that followers still forward to
///    it. A follower is drained once it has responded in a later term than this member led.
/// 4. Flushing: flush() sends a read-index request after those writes. Its response shows that the
///    new leader has received them.
namespace truss::server {
namespace {

/// A successor that lacks this many entries does not count as keeping up.
constexpr std::uint64_t kMaxEntriesBehind = 1000;
/// Begins the context of the read-index request that follows the relayed writes.
constexpr ByteView kFlushPrefix = "stopping ";

}  // namespace

/// The order is: healthy, degraded, without a health report, lagging, failing.
std::vector<raft::NodeId> rank_successors(std::vector<SuccessorInputs> voters) {
  std::ranges::stable_sort(voters, {}, [](const SuccessorInputs& voter) {
    return std::tuple(voter.condition == Condition::kFailing, !voter.keeps_up, !voter.condition,
                      voter.condition == Condition::kDegraded, voter.connected_since);
  });
  std::vector<raft::NodeId> ranked;
  for (const SuccessorInputs& voter : voters) ranked.push_back(voter.id);
  return ranked;
}

void PlannedStop::begin(DoneCallback done) {
  const ThisMember& member = raft_.member;
  std::vector<Member> voters = member.other_members();
  // The others reject the messages of a member that has removed itself, and hold an election.
  const bool is_removed = voters.size() == member.members()->size();
  std::erase_if(voters, [](const Member& other) { return other.is_learner; });
  if (is_removed || voters.empty()) return done({});
  done_ = std::move(done);
  deadline_ = raft_.now() + member.config.request_timeout();
  if (!raft_.is_leader()) return;
  polling_ = true;
  std::erase_if(voters, [this](const Member& voter) { return !is_connected(voter.id); });
  poll_versions(member.env.queries, voters, member.config.heartbeat_interval,
                [this, voters](PolledVersions reports) {
                  raft_.mailbox.run(
                      [this, voters, all = std::move(reports)] { choose_successors(voters, all); });
                });
}

void PlannedStop::choose_successors(const std::vector<Member>& voters,
                                    const PolledVersions& reports) {
  polling_ = false;
  const raft::Status status = raft_.node->status();
  std::vector<SuccessorInputs> facts;
  for (const raft::PeerStatus& peer : status.peers) {
    const raft::Progress& progress = peer.progress;
    const auto voter = std::ranges::find(voters, progress.id, &Member::id);
    const bool is_silent =
        std::cmp_greater_equal(progress.silent_ticks, raft_.member.config.election_ticks());
    // A silent follower forwards no writes either.
    if (is_silent) drained_.insert(progress.id);
    if (is_silent || voter == voters.end()) continue;
    std::optional<Condition> condition;
    if (const auto& report = reports.at(static_cast<std::size_t>(voter - voters.begin()))) {
      condition = report->condition;
    }
    const bool keeps_up =
        progress.state == raft::ProgressState::kReplicate && peer.behind < kMaxEntriesBehind;
    facts.push_back(
        {progress.id, condition, keeps_up, raft_.member.env.transport.active_since(progress.id)});
  }
  successors_ = rank_successors(std::move(facts));
}

void PlannedStop::observe(const raft::Message& message) {
  if (!done_ || message.term <= forwarded_.led_term()) return;
  if (message.type == raft::MessageType::kAppResp) drained_.insert(message.from);
  flushed_ |= message.type == raft::MessageType::kReadIndexResp && message.entries.size() == 1 &&
              message.entries[0].data.view().starts_with(kFlushPrefix);
}

void PlannedStop::proceed() {
  if (polling_ && raft_.now() < deadline_) return;
  const bool leads = raft_.node->basic_status().soft_state.role == raft::Role::kLeader;
  if (leads ? transfer() : drain()) return;
  std::exchange(done_, nullptr)({});
}

/// Returns false when no successor is left. Raft ends a transfer after an election timeout.
bool PlannedStop::transfer() {
  const raft::NodeId current = raft_.node->basic_status().leader_transferee;
  if (current != raft::kNoNode && is_connected(current) && !is_too_slow(current)) return true;
  Logger& logger = raft_.member.logger();
  if (const raft::NodeId failed = std::exchange(target_, {}); failed != raft::kNoNode) {
    logger.warn("a member did not take over leadership in time", {{"to", id_text(failed)}});
  }
  std::erase_if(successors_, [this](raft::NodeId voter) { return !is_connected(voter); });
  if (successors_.empty() || raft_.now() >= deadline_) {
    logger.warn("leadership transfer failed", {{"error", errors::unhealthy().message}});
    return false;
  }
  target_ = successors_.front();
  successors_.erase(successors_.begin());
  logger.info("leadership transfer starting",
              {{"transferee-member-id", id_text(target_)},
               {"reason", std::string_view("this member is stopping")}});
  attempt_began_ = raft_.now();
  raft_.node->transfer_leader(target_);
  return true;
}

/// A successor that catches up late would still be campaigning when raft ends the transfer. The
/// writes that this member then accepted would be lost, so another successor is the better choice.
bool PlannedStop::is_too_slow(raft::NodeId successor) const {
  if (successor != target_ || successors_.empty()) return false;
  if (raft_.now() - attempt_began_ < raft_.member.config.election_timeout / 2) return false;
  return std::ranges::any_of(raft_.node->status().peers, [&](const raft::PeerStatus& peer) {
    return peer.progress.id == successor && peer.behind > 0;
  });
}

/// Runs states 3 and 4. Returns false when no write can be lost any more, or waiting cannot help.
bool PlannedStop::drain() {
  if (leases_.is_sending()) return true;
  const MonoTime now = raft_.now();
  if (flushed_ || !forwarded_.may_relay(now)) return false;
  const raft::NodeId leader = raft_.soft.leader;
  std::vector<Member> peers = raft_.member.other_members();
  std::erase_if(peers, [this](const Member& peer) { return !is_connected(peer.id); });
  // A successor may still need this member's vote.
  if (leader == raft::kNoNode || leader == raft_.member.id) return !peers.empty();
  if (!is_connected(leader)) return false;
  std::erase_if(peers, [this](const Member& peer) { return drained_.contains(peer.id); });
  if (peers.empty() && !forwarded_.holds_proposals() && now >= next_flush_) {
    next_flush_ = now + raft_.member.config.heartbeat_interval;
    flush(leader);
  }
  if (peers.empty() || now < next_probe_) return true;
  // The probe is a heartbeat of the term that this member led. A peer that is in a later term
  // responds with a MsgAppResp of that term, in every raft implementation.
  next_probe_ = now + raft_.member.config.heartbeat_interval / 2;
  std::vector<raft::Message> probes;
  for (const Member& peer : peers) {
    raft::Message& probe = probes.emplace_back();
    probe.type = raft::MessageType::kHeartbeat;
    probe.from = raft_.member.id;
    probe.to = peer.id;
    probe.term = forwarded_.led_term();
    mark_heartbeat(probe);
  }
  raft_.member.env.transport.send(std::move(probes));
  return true;
}

/// `reject` keeps the transport from sending the request ahead of the writes. Raft ignores it. The
/// request ID makes the context unique, which the safety of other reads requires.
void PlannedStop::flush(raft::NodeId leader) {
  raft_.hand_out();
  std::vector<raft::Message> request(1);
  request[0].type = raft::MessageType::kReadIndex;
  request[0].from = raft_.member.id;
  request[0].to = leader;
  request[0].reject = true;
  request[0].entries.emplace_back().data = SharedBytes::copy(
      std::string(kFlushPrefix) + std::to_string(raft_.member.request_ids.next()));
  raft_.member.env.transport.send(std::move(request));
}

bool PlannedStop::is_connected(raft::NodeId peer) const {
  return raft_.member.env.transport.active_since(peer) != MonoTime{};
}

}  // namespace truss::server
