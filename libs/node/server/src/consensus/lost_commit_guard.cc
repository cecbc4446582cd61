#include "consensus/lost_commit_guard.h"

#include <algorithm>
#include <utility>

#include "consensus/lost_data_peers.h"
#include "truss/common/crc32c.h"
#include "truss/recovery/peer_poll.h"
#include "truss/snap/snap_file.h"

namespace truss::server {
namespace {

constexpr int kCommitCheckAttempts = 3;
constexpr std::size_t kMaxHeldAppends = 64;

bool is_snapshot_message(const raft::Message& message) {
  return message.type == raft::MessageType::kSnap;
}

/// Returns the response if it comes from the leader of `term`, or from one of its followers.
std::optional<commit_check::Response> response_for(raft::NodeId leader, raft::Term term,
                                                   const Result<std::string>& body) {
  auto response = body ? commit_check::Response::decode(*body) : std::nullopt;
  const bool follows = response && response->leader == leader && response->leader_term == term;
  return follows || (response && response->leads) ? response : std::nullopt;
}

}  // namespace

LostCommitGuard::LostCommitGuard(RaftContext& raft, const LostDataGuard& lost_data,
                                 bool commit_is_inferred, CompareDatabases compare_databases)
    : member_(raft.member),
      raft_(raft),
      lost_data_(lost_data),
      commit_is_inferred_(commit_is_inferred),
      origin_(commit_check::origin_of(member_.config, member_.id, lost_data.state().authoritative)),
      compare_databases_(std::move(compare_databases)) {}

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
  if (check_.is_open()) return hold(message);
  if (!is_snapshot_message(message)) return !held_.empty() && hold(message);
  const raft::Index snapshot = message.snapshot.metadata.index;
  if (snapshot <= last.index || snapshot == check_.compared) return false;
  compare_databases(snapshot);
  return hold(message);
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

/// A snapshot would replace the proof, so it waits for the check and the comparison. Appends wait
/// with it, because rejecting them would make the leader send the snapshot again.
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
  if (check_.attempts_left > 0 && !check_.asking && raft_.now() >= check_.next_attempt) ask();
  const bool snapshot_waits =
      (check_.is_open() || comparing_) && std::ranges::any_of(held_, is_snapshot_message);
  if (raft_.now() >= check_.delays_until && !snapshot_waits) release();
  std::erase_if(holders_, [this](const auto& holder) {
    return holder.first != member_.id && !is_member(holder.first);
  });
  member_.status.lost_commit_holders = holders_.size();
  if (holders_.empty() || raft_.now() < next_holder_poll_) return;
  next_holder_poll_ = raft_.now() + member_.poll_timeout();
  for (const Member& peer : member_.other_members()) {
    const auto holder = holders_.find(peer.id);
    if (holder != holders_.end() && holder->second != 0) ask_holder(peer, holder->second);
  }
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
  // Only the cause of the conflict is open now, and only a restored or forced member can outlast
  // it.
  if (conflict && origin_ != commit_check::Origin::kChosen) member_.health.record_lost_commit();
  if (first || !is_current) check_.delays_until = raft_.now() + member_.config.heartbeat_interval;
  if (const auto entry = stored_entry(last); entry && is_client_request(*entry)) {
    check_.checksum = crc32c(entry->data.view());
  }
  ask();
}

/// A member that was added during this member's absence has no known URL. Its followers answer for
/// it, because its log contains their committed entries.
void LostCommitGuard::ask() {
  const Leadership with = check_.with;
  std::vector<Member> asked = peers_after_loss(member_);
  const bool knows_leader = std::ranges::count(asked, with.leader, &Member::id) > 0;
  if (knows_leader) {
    std::erase_if(asked, [&](const Member& peer) { return peer.id != with.leader; });
  } else if (raft_.applied < raft_.commit_at_start) {
    return;  // The replay of the log may yet add the leader.
  }
  --check_.attempts_left;
  check_.asking = true;
  check_.next_attempt = raft_.now() + member_.config.election_timeout;
  const commit_check::Request request{member_.id, with.leader, with.term, check_.last.index};
  using Poll = PeerPoll<std::string>;
  Poll::begin(
      std::move(asked),
      [this, body = request.encode()](const std::string& url, Poll::Answer answer) {
        member_.env.queries.call_extension(url, {member_.cluster, commit_check::kExtension, body},
                                           member_.poll_timeout(), std::move(answer));
      },
      [this, knows_leader, check = checks_](std::vector<Result<std::string>> all) {
        raft_.mailbox.run([this, knows_leader, check, bodies = std::move(all)] {
          if (check == checks_ && !member_.stopping) on_responses(bodies, knows_leader);
        });
      },
      [with](const auto& body) { return response_for(with.leader, with.term, body).has_value(); });
}

void LostCommitGuard::on_responses(const std::vector<Result<std::string>>& bodies,
                                   bool from_leader) {
  check_.asking = false;
  for (const Result<std::string>& body : bodies) {
    if (const auto response = response_for(check_.with.leader, check_.with.term, body)) {
      check_.responded = true;
      return conclude(*response);
    }
  }
  if (from_leader && bodies.front()) {
    // The sender no longer leads, so nobody can vouch for its snapshot.
    std::erase_if(held_, is_snapshot_message);
    check_.responded = check_.saw_snapshot = false;
    const auto response = commit_check::Response::decode(*bodies.front());
    return conclude({response.value_or(commit_check::Response()).origin});
  }
  check_.responded = std::ranges::all_of(bodies, [](const Result<std::string>& body) {
    return !body && commit_check::is_rejection(body.error());
  });
  if (check_.responded || check_.attempts_left == 0) conclude({});
}

/// The database lacks committed entries until the log has been replayed. A tick then tries again.
void LostCommitGuard::compare_databases(raft::Index snapshot) {
  if (raft_.applied < raft_.commit_at_start || std::exchange(comparing_, true)) return;
  compare_databases_(snapshot, [this, snapshot, check = checks_](bool forked) {
    raft_.mailbox.run([this, snapshot, check, forked] {
      comparing_ = false;
      if (check != checks_ || check_.conflict || member_.stopping) return;
      const raft::SnapshotMark last = committed_log().last;
      if (forked && last.index < snapshot) {
        return begin_check(check_.with, last, commit_check::Conflict{last.index, true});
      }
      check_.compared = snapshot;
      release();
    });
  });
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
  const bool is_confirmed = response.leads || response.leader == leader;
  // A newly restored member may meet a former peer that cannot state its origin, such as etcd. The
  // former peers of a forced member are removed, so LostDataGuard drops their messages.
  const bool may_be_former = lost_data_.state().restored && !is_confirmed &&
                             response.origin == commit_check::Origin::kOther;
  const bool is_current = (is_member(leader) || is_confirmed) && !may_be_former &&
                          !member_.membership.is_removed(leader);
  switch (commit_check::cause_of_conflict(origin_, response.origin, is_current)) {
    case commit_check::Cause::kLostCommit:
      return stop();
    case commit_check::Cause::kNotRestored:
      discard_received_databases();
      return member_.env.process.fatal(
          not_restored_advice("leader " + id_text(leader), member_.config));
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
  member_.health.record_lost_commit();
  const LostCommit proof{.member = member_.id,
                         .cluster = member_.cluster,
                         .commit = check_.last.index,
                         .leader = check_.with.leader,
                         .leader_term = check_.with.term,
                         .conflict = check_.conflict->index,
                         .peers = peers_after_loss(member_)};
  // On a full disk, this makes room for the marker.
  discard_received_databases();
  record_lost_commit(member_.env.for_recovery(), member_.dir, proof);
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
          if (member_.stopping) return;
          discard_received_databases();
          member_.env.process.fatal(advice);
        });
      });
}

/// Removes the databases of the snapshots that raft has not accepted. They belong to the other
/// history, and an operator or a repair could take them for this member's data.
void LostCommitGuard::discard_received_databases() const {
  FileSystem& files = member_.env.files;
  const raft::Index commit = committed_log().last.index;
  for (const std::string& name :
       files.list(member_.dir.snap).value_or(std::vector<std::string>())) {
    if (snap::parse_snap_db_file_name(name) > commit)
      (void)files.remove(join_path(member_.dir.snap, name));
  }
  (void)files.sync_dir(member_.dir.snap);
}

// --- The other side --------------------------------------------------------------------------

Result<std::string> LostCommitGuard::respond(ByteView body,
                                             const std::optional<wal::SyncRecord>& record) const {
  const auto request = commit_check::Request::decode(body);
  if (!request) return fail(Code::kInvalidArgument, "the commit check is malformed");
  const raft::BasicStatus own = raft_.node->basic_status();
  commit_check::Response response{origin_};
  // A member that has bootstrapped again after a wipe can lead in an old term, but has no peers.
  if (!is_member(request->from)) return response.encode();
  response.leads = request->leader == member_.id && request->term == own.hard_state.term &&
                   own.soft_state.role == raft::Role::kLeader;
  const raft::SnapshotMark commit = committed_log().last;
  // The bootstrap entries of a wiped member need not be those of its cluster.
  if (!response.leads && commit.term <= kBootstrapTerm) return response.encode();
  response.commit = commit;
  response.leader = checked_leader();
  response.leader_term = own.hard_state.term;
  if (response.leads) {
    response.last_index = own.last_index;
  } else if (request->index > commit.index) {
    return response.encode();
  }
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
    holders_[proof->member] = ++reports_;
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
  if (!holders_.try_emplace(holder).second) return;
  member_.status.lost_commit_holders = holders_.size();
  member_.logger().error(
      "the cluster has lost writes that a member had committed; save both that member's data "
      "directory and a snapshot of the cluster, and compare them (see docs/guides/lost-writes.md)",
      {{"member-id", id_text(holder)}, {"member-commit-index", commit.value()}});
}

/// A restore gives a member new data under its old ID. A raft message would not show that, because
/// it may be older than the report. The response counts only if no later report has arrived.
void LostCommitGuard::ask_holder(const Member& holder, std::uint64_t report) {
  const commit_check::Request request{.from = member_.id, .index = committed_log().last.index};
  using Poll = PeerPoll<std::string>;
  Poll::begin(
      {holder},
      [this, body = request.encode()](const std::string& url, Poll::Answer answer) {
        member_.env.queries.call_extension(url, {member_.cluster, commit_check::kExtension, body},
                                           member_.poll_timeout(), std::move(answer));
      },
      [this, id = holder.id, report](const std::vector<Result<std::string>>& bodies) {
        if (!bodies.front()) return;
        raft_.mailbox.run([this, id, report, body = *bodies.front()] {
          const auto response = commit_check::Response::decode(body);
          const auto found = holders_.find(id);
          if (member_.stopping || found == holders_.end() || found->second != report) return;
          if (!response || !has_returned(*response)) return;
          holders_.erase(found);
          member_.logger().info("the member that held lost writes now has the cluster's data",
                                {{"member-id", id_text(id)}});
        });
      });
}

/// Whether the holder has checked this member's leader, and has committed an entry of its term.
bool LostCommitGuard::has_returned(const commit_check::Response& holder) const {
  return holder.leader != raft::kNoNode && holder.leader == checked_leader() &&
         holder.leader_term == raft_.term() && holder.commit.term == raft_.term() &&
         !find_conflict(committed_log(), holder.commit);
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

/// Returns the current leader, unless this member may yet find, or has found, a conflict with it.
raft::NodeId LostCommitGuard::checked_leader() const {
  const raft::BasicStatus own = raft_.node->basic_status();
  const Leadership current{own.soft_state.leader, own.hard_state.term};
  const bool in_doubt =
      check_.conflict || current == ignored_ || (current == check_.with && check_.is_open());
  return in_doubt ? raft::kNoNode : current.leader;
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
