#include "consensus/planned_stop.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "consensus/heartbeat_mark.h"
#include "truss/server/errors.h"

namespace truss::server {

std::vector<raft::NodeId> rank_successors(std::vector<SuccessorFacts> voters) {
  std::ranges::stable_sort(voters, {}, [](const SuccessorFacts& voter) {
    return std::tuple(voter.condition == Condition::kFailing, !voter.condition,
                      voter.condition == Condition::kDegraded, !voter.keeps_up,
                      voter.connected_since);
  });
  std::vector<raft::NodeId> ranked;
  for (const SuccessorFacts& voter : voters) ranked.push_back(voter.id);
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
  std::vector<SuccessorFacts> facts;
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
      condition = report->disk_full ? Condition::kFailing : report->condition;
    }
    const bool keeps_up = progress.state == raft::ProgressState::kReplicate &&
                          progress.match >= status.hard_state.commit;
    facts.push_back(
        {progress.id, condition, keeps_up, raft_.member.env.transport.active_since(progress.id)});
  }
  successors_ = rank_successors(std::move(facts));
}

void PlannedStop::observe(const raft::Message& message) {
  if (done_ && message.type == raft::MessageType::kAppResp &&
      message.term > forwarded_.led_term()) {
    drained_.insert(message.from);
  }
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
  if (current != raft::kNoNode && is_connected(current)) return true;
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
  logger.info("leadership transfer starting", {{"transferee-member-id", id_text(target_)}});
  raft_.node->transfer_leader(target_);
  return true;
}

/// Returns false when no write can be lost any more, or when waiting cannot help.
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
  if (peers.empty() && !forwarded_.holds_proposals() && !std::exchange(flushing_, true)) {
    raft_.mailbox.confirm_leader(
        [this](const Result<>&) { raft_.mailbox.run([this] { flushed_ = true; }); });
  }
  if (peers.empty() || now < next_probe_) return true;
  // To a peer, this is a late heartbeat. In a later term, every raft implementation responds to it
  // with a MsgAppResp of that term.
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

bool PlannedStop::is_connected(raft::NodeId peer) const {
  return raft_.member.env.transport.active_since(peer) != MonoTime{};
}

}  // namespace truss::server
