#include "consensus/lost_commit_guard.h"

#include <algorithm>
#include <utility>

#include "consensus/lost_data_peers.h"
#include "truss/common/crc32c.h"
#include "truss/recovery/peer_poll.h"

namespace truss::server {
namespace {

constexpr int kCommitCheckAttempts = 3;
constexpr std::size_t kMaxHeldAppends = 64;

bool is_snapshot_message(const raft::Message& message) {
  return message.type == raft::MessageType::kSnap;
}

/// Members write their own copies of bootstrap entries, and a sole voter on an outdated copy writes
/// its own startup entries. Only a client's request must therefore have the same data everywhere.
bool is_client_request(const raft::Entry& entry) {
  return entry.type == raft::EntryType::kNormal && !is_startup_entry(entry);
}

commit_check::Origin origin_of(const ThisMember& member, const lost_data::State& state) {
  using enum commit_check::Origin;
  if (state.authoritative) return kChosen;
  const Config& config = member.config;
  const raft::NodeId initial =
      compute_member_id(config.advertise_peer_urls, config.initial_cluster_token);
  return member.id == initial ? kBootstrapped : kOther;
}

}  // namespace

LostCommitGuard::LostCommitGuard(RaftContext& raft, const LostDataGuard& lost_data,
                                 bool commit_is_inferred)
    : member_(raft.member),
      raft_(raft),
      lost_data_(lost_data),
      commit_is_inferred_(commit_is_inferred),
      origin_(origin_of(raft.member, lost_data.state())) {}

// --- Messages --------------------------------------------------------------------------------

bool LostCommitGuard::intercepts(const raft::Message& message) {
  using enum raft::MessageType;
  if (message.from == member_.id || raft::is_storage_thread(message.from)) return false;
  if (check_.conflict) return true;
  if (message.type == kAppResp) examine_acknowledgment(message);
  const bool from_leader =
      message.type == kApp || message.type == kHeartbeat || message.type == kSnap;
  // LostDataGuard decides what the only voter does about another leader.
  return from_leader && message.to == member_.id && !raft_.is_sole_voter() &&
         intercepts_leader(message);
}

bool LostCommitGuard::intercepts_leader(const raft::Message& message) {
  const commit_check::CommittedLog log = committed_log();
  const raft::SnapshotMark last = log.last;
  const Leadership sender{message.from, message.term};
  if (message.term < std::max(raft_.term(), last.term)) return delays_deposition(sender, last);
  if (sender == ignored_) return true;
  if (last.term <= kBootstrapTerm) {  // No write can have been lost.
    check_.with = sender;
    return false;
  }
  if (const auto conflict = commit_check::find_conflict(log, message)) {
    if (conflict->committed || knows_commit_term(last.index)) begin_check(sender, last, conflict);
    return true;
  }
  if (sender.term > check_.with.term || (sender != check_.with && !check_.is_open())) {
    begin_check(sender, last, std::nullopt);
  }
  // The leader may have been unreachable when the check began.
  if (is_snapshot_message(message) && !std::exchange(check_.saw_snapshot, true) &&
      !check_.responded && check_.last.term > kBootstrapTerm) {
    check_.attempts_left = kCommitCheckAttempts;
  }
  return check_.is_open() && hold(message);
}

/// A leader of an earlier term need not have what its successors have committed, and raft's
/// response deposes it. If it leads the other side of a fork, though, this member could win the
/// next election and stop the whole majority. A member without a leader therefore first asks what
/// it has committed.
bool LostCommitGuard::delays_deposition(Leadership sender, raft::SnapshotMark last) {
  if (raft_.soft.leader != raft::kNoNode || last.term <= kBootstrapTerm) return false;
  if (sender != check_.with && sender != ignored_ && !check_.is_open()) {
    begin_check(sender, last, std::nullopt);
  }
  return sender == check_.with && check_.is_open() && raft_.now() < check_.delays_until;
}

/// A snapshot would replace the proof, so it waits for the end of the check. Appends wait with it,
/// because rejecting them would make the leader send the snapshot again.
bool LostCommitGuard::hold(const raft::Message& message) {
  if (message.type == raft::MessageType::kHeartbeat) return false;
  if (is_snapshot_message(message)) {
    std::erase_if(held_, is_snapshot_message);
  } else if (held_.empty() && raft_.now() >= check_.delays_until) {
    return false;
  }
  if (is_snapshot_message(message) || held_.size() < kMaxHeldAppends) held_.push_back(message);
  return true;
}

void LostCommitGuard::release() {
  for (raft::Message& message : std::exchange(held_, {})) raft_.step(std::move(message));
}

void LostCommitGuard::tick() {
  if (check_.attempts_left > 0 && !check_.asking) ask();
  if (raft_.now() >= check_.delays_until && std::ranges::none_of(held_, is_snapshot_message)) {
    release();
  }
  std::erase_if(holders_, [this](raft::NodeId id) { return id != member_.id && !is_member(id); });
  member_.status.lost_commit_holders = holders_.size();
}

// --- The check of a leader -------------------------------------------------------------------

/// A member usually meets a leader of another history right after its start. The first check
/// therefore delays appends for a moment. Later ones do not, because that would slow down failover.
void LostCommitGuard::begin_check(Leadership with, raft::SnapshotMark last,
                                  std::optional<commit_check::Conflict> conflict) {
  const bool first = check_.with == Leadership();
  const bool is_current = with.term >= std::max(raft_.term(), last.term);
  ++checks_;
  held_.clear();
  check_ = {.with = with,
            .last = last,
            .must_have_last = is_current && knows_commit_term(last.index),
            .conflict = conflict,
            .attempts_left = kCommitCheckAttempts};
  if (first || !is_current) check_.delays_until = raft_.now() + member_.config.heartbeat_interval;
  if (const auto entry = stored_entry(last); entry && is_client_request(*entry)) {
    check_.checksum = crc32c(entry->data.view());
  }
  ask();
}

void LostCommitGuard::ask() {
  std::vector<Member> leader = peers_after_loss(member_);
  std::erase_if(leader, [this](const Member& peer) { return peer.id != check_.with.leader; });
  if (leader.empty()) {
    // The replay of the log may yet add the leader.
    if (raft_.applied >= raft_.commit_at_start) conclude({});
    return;
  }
  --check_.attempts_left;
  check_.asking = true;
  const commit_check::Request request{member_.id, check_.with.leader, check_.with.term,
                                      check_.last.index};
  using Poll = PeerPoll<std::string>;
  Poll::begin(
      std::move(leader),
      [this, body = request.encode()](const std::string& url, Poll::Answer answer) {
        member_.env.queries.call_extension(url, {member_.cluster, commit_check::kExtension, body},
                                           member_.poll_timeout(), std::move(answer));
      },
      [this, check = checks_](std::vector<Result<std::string>> all) {
        raft_.mailbox.run([this, check, body = std::move(all.front())] {
          if (check == checks_ && !member_.stopping) on_response(body);
        });
      });
}

void LostCommitGuard::on_response(const Result<std::string>& body) {
  check_.asking = false;
  // etcd and earlier releases reject the request. After other errors, the next tick repeats it.
  check_.responded =
      body || body.error().code == Code::kNotFound || body.error().code == Code::kInternal;
  if (!check_.responded && check_.attempts_left > 0) return;
  const auto response =
      commit_check::Response::decode(body.value_or("")).value_or(commit_check::Response());
  if (body && !response.leads) {
    // The sender no longer leads, so nobody can vouch for its snapshot.
    std::erase_if(held_, is_snapshot_message);
    check_.responded = check_.saw_snapshot = false;
  }
  conclude(response);
}

void LostCommitGuard::conclude(const commit_check::Response& response) {
  check_.attempts_left = 0;
  const auto found = commit_check::find_conflict(check_.last, check_.checksum, response);
  if (!check_.conflict && found && (found->committed || check_.must_have_last))
    check_.conflict = found;
  if (!check_.conflict) check_.conflict = find_conflict(committed_log(), response.commit);
  if (!check_.conflict) return release();
  held_.clear();
  const raft::NodeId leader = check_.with.leader;
  // A forced member lists its former peers until it has replayed their removal. A newly restored
  // member may meet a former peer that cannot state its origin, such as etcd.
  const lost_data::State& own = lost_data_.state();
  const bool may_be_former =
      (own.forced && raft_.applied < raft_.commit_at_start) ||
      (own.restored && !response.leads && response.origin == commit_check::Origin::kOther);
  switch (commit_check::cause_of_conflict(origin_, response.origin,
                                          is_member(leader) && !may_be_former)) {
    case commit_check::Cause::kLostCommit:
      return stop();
    case commit_check::Cause::kNotRestored:
      return member_.env.process.fatal(
          "leader " + id_text(leader) + " was restored from a backup, but " +
          member_.config.data_dir +
          " holds the data from before the restore; move the directory aside and keep it; then "
          "restore the same backup there, or start this member with --rejoin");
    case commit_check::Cause::kFormerCluster:
      check_.conflict.reset();
      ignored_ = check_.with;
      return member_.logger().warn(
          "ignoring a leader that lacks this member's committed entries; if it has the data from "
          "before this member was restored or started with --force-new-cluster, stop it; otherwise "
          "see docs/guides/lost-writes.md",
          {{"from", id_text(leader)}});
  }
}

/// `check_.conflict` stays set, so raft gets no further message while the peers are notified.
void LostCommitGuard::stop() {
  const LostCommit proof{.member = member_.id,
                         .cluster = member_.cluster,
                         .commit = check_.last.index,
                         .leader = check_.with.leader,
                         .leader_term = check_.with.term,
                         .conflict = check_.conflict->index,
                         .peers = peers_after_loss(member_)};
  // Without the marker, the next start finds the same proof again.
  if (const Result<> saved = save_lost_commit(member_.env.files, member_.dir, proof); !saved) {
    member_.logger().warn("failed to write the marker file of lost writes",
                          {{"error", saved.error().message}});
  }
  record_holder(member_.id, proof.commit);
  raft_.node->step_down();
  raft_.node->forget_leader();
  using Poll = PeerPoll<std::string>;
  Poll::begin(
      proof.peers,
      [this, report = proof.report()](const std::string& url, Poll::Answer answer) {
        member_.env.queries.call_extension(url, report, member_.poll_timeout(), std::move(answer));
      },
      [this, advice = lost_commit_advice(proof, member_.dir)](const auto&) {
        raft_.mailbox.run([this, advice] {
          if (!member_.stopping) member_.env.process.fatal(advice);
        });
      });
}

// --- The other side --------------------------------------------------------------------------

Result<std::string> LostCommitGuard::respond(ByteView body,
                                             const std::optional<wal::SyncRecord>& record) const {
  const auto request = commit_check::Request::decode(body);
  if (!request) return fail(Code::kInvalidArgument, "the commit check is malformed");
  const raft::BasicStatus own = raft_.node->basic_status();
  commit_check::Response response{origin_};
  // A member that has bootstrapped again after a wipe can lead in an old term, but has no peers.
  response.leads = request->leader == member_.id && request->term == own.hard_state.term &&
                   own.soft_state.role == raft::Role::kLeader && is_member(request->from);
  if (!response.leads) return response.encode();
  response.last_index = own.last_index;
  response.commit = committed_log().last;
  response.term = raft_.node->term_at(request->index);
  if (const auto entry = stored_entry({request->index, response.term})) {
    response.checksum = crc32c(entry->data.view());
  }
  // The record can be outdated, but its committed entries are never replaced.
  if (response.term == raft::Term() && record && request->index <= record->state.commit &&
      record->identity == wal::Identity{member_.id, member_.cluster.value()}) {
    response.term = record->log.term_at(request->index).value_or(raft::Term());
  }
  return response.encode();
}

Result<std::string> LostCommitGuard::receive_report(ByteView body) {
  const auto proof = LostCommit::decode(body);
  if (!proof) return fail(Code::kInvalidArgument, "the report of lost writes is malformed");
  if (proof->member != member_.id && is_member(proof->member)) {
    record_holder(proof->member, proof->commit);
  }
  return std::string();
}

/// etcd and earlier releases do not examine their leader, but they respond to an old append with
/// their commit index. A leader's log only grows, so a delayed response never exceeds it. The log
/// of a restored leader is shorter than that of a member which was not restored.
void LostCommitGuard::examine_acknowledgment(const raft::Message& ack) {
  if (ack.reject || !raft_.is_leader() || lost_data_.state().restored) return;
  const raft::BasicStatus own = raft_.node->basic_status();
  if (ack.index > own.last_index && ack.term == own.hard_state.term && ack.to == member_.id &&
      own.soft_state.role == raft::Role::kLeader && is_member(ack.from)) {
    record_holder(ack.from, ack.index);
  }
}

void LostCommitGuard::record_holder(raft::NodeId holder, raft::Index commit) {
  if (!holders_.insert(holder).second) return;
  member_.status.lost_commit_holders = holders_.size();
  member_.logger().error(
      "the cluster has lost writes that a member had committed; save both that member's data "
      "directory and a snapshot of the cluster, and compare them (see docs/guides/lost-writes.md)",
      {{"member-id", id_text(holder)}, {"member-commit-index", commit.value()}});
}

// --- Helpers ---------------------------------------------------------------------------------

commit_check::CommittedLog LostCommitGuard::committed_log() const {
  const raft::Index commit = raft_.node->basic_status().hard_state.commit;
  return {{commit, raft_.node->term_at(commit)},
          [this](raft::Index index) { return raft_.node->term_at(index); },
          [this](const raft::Entry& entry) {
            const auto stored = stored_entry({entry.index, entry.term});
            return stored && stored->data != entry.data && is_client_request(*stored);
          }};
}

/// Whether the entry at `commit` was committed in this member's term or an earlier one. That may be
/// false if the member has forgotten a term, or has taken its commit index from a peer's database.
bool LostCommitGuard::knows_commit_term(raft::Index commit) const {
  return !is_catching_up(lost_data_.state()) &&
         !(commit_is_inferred_ && commit == raft_.commit_at_start);
}

bool LostCommitGuard::is_member(raft::NodeId id) const {
  return std::ranges::count(*member_.members(), id, &Member::id) > 0;
}

/// Returns nullopt if the entry is compacted or is not synced yet.
std::optional<raft::Entry> LostCommitGuard::stored_entry(raft::SnapshotMark mark) const {
  std::vector<raft::Entry> found;
  if (mark.index > raft_.log->last_index() ||
      !raft_.log->entries(mark.index, mark.index + 1, UINT64_MAX, found) ||
      found.front().term != mark.term) {
    return std::nullopt;
  }
  return std::move(found.front());
}

}  // namespace truss::server
