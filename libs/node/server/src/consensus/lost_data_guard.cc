#include "consensus/lost_data_guard.h"

#include <algorithm>
#include <utility>

#include "consensus/raft_loop.h"
#include "members/mark_file.h"
#include "members/peer_poll.h"

namespace truss::server {
namespace {

constexpr std::size_t kMaxHeldMessages = 64;
/// After this many queries without a response, the member follows the leader without voting.
constexpr int kMaxFailedQueries = 3;
/// The number of election timeouts between two requests for a leadership transfer.
constexpr int kTimeoutsBetweenTransfers = 10;
/// For this long after a start on a blank directory, a stranger's vote request shows a wipe.
/// Later, it more likely comes from a forgotten member of an earlier cluster.
constexpr Duration kVoteEvidenceWindow = std::chrono::minutes(1);
/// The term of the entries that a bootstrap or a restore writes. No leader ever has this term.
constexpr raft::Term kBootstrapTerm{1};

bool asks_vote(const raft::Message& message) {
  return message.type == raft::MessageType::kVote || message.type == raft::MessageType::kPreVote;
}

bool starts_at_restore(const raft::MemoryStorage& log) {
  return log.first_index() > raft::Index{1} && log.term(log.first_index() - 1) == kBootstrapTerm;
}

}  // namespace

LostDataGuard::LostDataGuard(const ThisMember& member, RaftLoop& loop,
                             const raft::MemoryStorage& log, History history, Step step)
    : member_(member),
      loop_(loop),
      log_(log),
      step_(std::move(step)),
      fresh_(history.fresh),
      removed_(std::move(history.removed)),
      initial_state_(log.hard_state()),
      started_(member.clock().now()),
      restored_(starts_at_restore(log)),
      blank_(history.blank),
      loss_(history.loss),
      unconfirmed_(!loss_ && holds_only_bootstrap_entries() &&
                   &member.env.queries != &NullPeerQueries::instance()),
      awaits_first_entry_(unconfirmed_ && log.last_index() > raft::Index{1}) {
  record_origin();
  if (!loss_) return;
  member_.logger().warn(
      "this member has lost data and has not caught up yet; it does not vote or serve clients "
      "until it has (see docs/reference/failure-behavior.md)",
      {{"marker", lost_data_mark(member_.config)}});
}

bool LostDataGuard::intercepts(raft::Message& message, const Position& position) {
  // The transport rejects removed members too, but only after their removal has been replayed.
  if (removed_.contains(message.from)) return true;
  if (!loss_ && (position.sole_voter || is_replaying_to_sole_voter(position))) {
    return intercepts_as_sole_voter(message, position);
  }
  if (message.to != member_.id) return false;  // Raft rejects the message.
  if (unconfirmed_ && hold_until_confirmed(message)) return true;
  if (message.type == raft::MessageType::kHeartbeat && message.commit > log_.last_index() &&
      on_missing_entries(message, position)) {
    return true;
  }
  return loss_ && intercepts_while_behind(message);
}

bool LostDataGuard::holds_only_bootstrap_entries() const {
  return log_.first_index() == raft::Index{1} && log_.term(log_.last_index()) == kBootstrapTerm;
}

// --- The only voter --------------------------------------------------------------------------

/// Whether the member was configured to bootstrap alone, and has not applied its first entry yet.
bool LostDataGuard::is_replaying_to_sole_voter(const Position& position) const {
  return position.conf.voters.empty() && position.applied < initial_state_.commit &&
         member_.config.new_cluster && member_.config.initial_cluster.size() <= 1;
}

/// The log shows a restore only until the next raft snapshot, and it does not show
/// --force-new-cluster at all, so a marker file keeps that knowledge.
void LostDataGuard::record_origin() {
  FileSystem& files = member_.env.files;
  const std::string path = join_path(member_.dir.member, "authoritative");
  const bool recorded = exists(files, path);
  chosen_ = !fresh_ && (recorded || restored_ || member_.config.force_new_cluster);
  if (chosen_ == recorded) return;
  const Result<> updated = chosen_ ? make_mark(files, path) : files.remove(path);
  if (updated) return;
  member_.logger().warn("failed to update the marker file of a restored or forced cluster",
                        {{"path", path}, {"error", updated.error().message}});
}

/// Handles a message from a member that the only voter does not know as a voter. If the operator
/// has chosen this member's data, the sender is ignored. If the directory is blank, it was wiped.
/// Otherwise it may be a copy from before the cluster grew, so the member follows a leader, as etcd
/// does.
bool LostDataGuard::intercepts_as_sole_voter(const raft::Message& message,
                                             const Position& position) {
  if (!position.sole_voter || position.applied < initial_state_.commit) return true;
  if (message.term <= kBootstrapTerm || member_.membership.is_removed(message.from)) return true;
  if (chosen_ || blank_ || asks_vote(message)) {
    if (!member_.status.alone) return true;
    if (shows_wipe(message)) exit_as_wiped();
    report_stranger(message);
    return true;
  }
  const raft::BasicStatus own = loop_.node().basic_status();
  if (message.type == raft::MessageType::kHeartbeat && message.commit > own.last_index &&
      message.term >= own.hard_state.term) {
    // Either side may be the outdated one, so the member writes no marker.
    member_.env.process.fatal(
        "unknown leader " + id_text(message.from) + " expects entries that " +
        member_.config.data_dir +
        " lacks; if the directory is an outdated copy, replace this member (see "
        "docs/guides/membership.md); to keep this member's data instead, restart it once with "
        "--force-new-cluster");
  }
  return false;
}

bool LostDataGuard::shows_wipe(const raft::Message& message) const {
  if (chosen_ || !blank_) return false;
  return !asks_vote(message) || (message.log_term > kBootstrapTerm &&
                                 member_.clock().now() - started_ < kVoteEvidenceWindow);
}

void LostDataGuard::report_stranger(const raft::Message& message) {
  if (std::exchange(reported_stranger_, true)) return;
  member_.logger().error(
      "ignoring raft messages from an unknown member that has this cluster's ID; if it belongs to "
      "an earlier cluster, stop it; otherwise this member has lost data and must be replaced (see "
      "docs/guides/membership.md)",
      {{"from", id_text(message.from)}});
}

// --- A log with only the bootstrap entries ---------------------------------------------------

bool LostDataGuard::hold_until_confirmed(raft::Message& message) {
  if (member_.status.is_leader || !holds_only_bootstrap_entries()) unconfirmed_ = false;
  if (!unconfirmed_ || (asks_vote(message) && message.log_term <= kBootstrapTerm)) return false;
  if (held_.empty()) {
    using Poll = PeerPoll<PeerMembers>;
    Poll::begin(
        members_to_ask(message),
        [this](const std::string& url, Poll::Answer answer) {
          member_.env.queries.members(url, member_.poll_timeout(), std::move(answer));
        },
        [this](std::vector<Result<PeerMembers>> responses) {
          loop_.run([this, all = std::move(responses)] { check_responses(all); });
        });
  }
  if (held_.size() < kMaxHeldMessages) held_.push_back(std::move(message));
  return true;
}

/// A leader has every committed entry, so its response is enough. A candidate may lack the entry
/// that published this member, and a leader that joined later has no known URL. In those cases,
/// all other initial members are asked.
std::vector<Member> LostDataGuard::members_to_ask(const raft::Message& message) const {
  std::vector<Member> others = member_.other_members();
  for (const Member& other : others) {
    if (other.id == message.from && !asks_vote(message)) return {other};
  }
  for (const auto& [name, urls] : member_.config.initial_cluster) {
    const auto same = [&own = urls](const Member& other) { return other.peer_urls == own; };
    if (name == member_.config.name || std::any_of(others.begin(), others.end(), same)) continue;
    others.push_back({.id = raft::kNoNode, .peer_urls = urls});
  }
  return others;
}

void LostDataGuard::check_responses(const std::vector<Result<PeerMembers>>& responses) {
  std::vector<raft::Message> held = std::exchange(held_, {});
  if (member_.stopping || !unconfirmed_ || held.empty()) return;
  bool listed = false;
  bool ran = false;
  for (const auto& response : responses) {
    if (!response || response->cluster != member_.cluster) continue;
    for (const Member& known : response->members) {
      listed = listed || known.id == member_.id;
      ran = ran || (known.id == member_.id && has_run(known));
    }
  }
  // A member that has been elected in the meantime may have published itself since the query.
  const bool elected = member_.status.is_leader || !holds_only_bootstrap_entries();
  if (!elected && (ran || !listed)) {
    // etcd and earlier releases publish a member as soon as it knows a leader. A directory that had
    // seen a later term before this start may therefore be intact, although the member has run.
    if (ran && initial_state_.term <= kBootstrapTerm) exit_as_wiped();
    const auto from_leader = std::find_if_not(held.begin(), held.end(), asks_vote);
    const bool has_leader = from_leader != held.end();
    // The sender repeats its message, which starts another query.
    if (!ran && (!has_leader || ++failed_queries_ < kMaxFailedQueries)) return;
    fall_behind(has_leader ? from_leader->from : raft::kNoNode, raft::Index{});
  }
  unconfirmed_ = false;
  for (raft::Message& message : held) step_(std::move(message));
}

/// A member that was replaced earlier and then wiped bootstraps with its first, removed ID. The
/// marker tells --rejoin that this directory holds nothing.
void LostDataGuard::on_removed() {
  if (holds_only_bootstrap_entries()) (void)save_lost_data(member_.env.files, member_.config, {});
}

// --- A log that lacks acknowledged entries ---------------------------------------------------

/// Returns true if the heartbeat must be dropped.
bool LostDataGuard::on_missing_entries(const raft::Message& heartbeat, const Position& position) {
  const raft::BasicStatus own = loop_.node().basic_status();
  if (heartbeat.commit <= own.last_index) return false;
  const bool current = heartbeat.term >= own.hard_state.term;
  if (member_.config.force_new_cluster && !fresh_) return current;
  if (restored_) {
    // A restore can reuse the IDs of a cluster that still runs. A marker would keep the restored
    // members from electing a leader after the old members have been stopped.
    const raft::NodeId leader = own.soft_state.leader;
    if (!current || (leader != raft::kNoNode && leader != heartbeat.from)) return current;
    member_.env.process.fatal(
        "leader " + id_text(heartbeat.from) + " expects entries that the restored directory " +
        member_.config.data_dir +
        " lacks; to restore the cluster, stop all of its old members first; to replace only this "
        "member, restart it on an empty directory with --rejoin");
  }
  const bool may_be_serving = !loss_ && position.applied > initial_state_.commit;
  if (!loss_ || (current && heartbeat.term != ignored_term_)) {
    fall_behind(heartbeat.from, heartbeat.commit);
  }
  if (may_be_serving) {
    member_.env.process.fatal(
        "this member has lost data that it had acknowledged; restart the member, which will then "
        "catch up before it serves clients again");
  }
  if (!current) return false;  // Raft's response makes that leader step down.
  ignored_term_ = heartbeat.term;
  request_another_leader(heartbeat);
  return true;
}

/// A leader never resends entries that a follower has acknowledged, but its successor does. This
/// is the message with which a follower forwards `etcdctl move-leader`, so etcd accepts it too.
/// Without another voter, the leader loses its quorum and is elected again.
void LostDataGuard::request_another_leader(const raft::Message& heartbeat) {
  const MonoTime now = member_.clock().now();
  if (now < next_transfer_) return;
  std::vector<Member> successors = member_.other_members();
  std::erase_if(successors, [&](const Member& other) {
    return other.id == heartbeat.from || other.is_learner ||
           member_.env.transport.active_since(other.id) == MonoTime{};
  });
  if (successors.empty()) return;
  next_transfer_ = now + kTimeoutsBetweenTransfers * member_.config.election_timeout;
  std::vector<raft::Message> request(1);
  request[0].type = raft::MessageType::kTransferLeader;
  request[0].from = successors[transfers_++ % successors.size()].id;
  request[0].to = heartbeat.from;
  request[0].term = heartbeat.term;
  member_.logger().warn(
      "requesting a leadership transfer, because only a new leader resends the lost entries",
      {{"leader", id_text(heartbeat.from)}, {"to", id_text(request[0].from)}});
  member_.env.transport.send(std::move(request));
}

// --- Catching up -----------------------------------------------------------------------------

/// A member that has led since the loss has every committed entry that this member lost, so a vote
/// for it is safe. Without that vote, a cluster of two could never recover.
bool LostDataGuard::intercepts_while_behind(const raft::Message& message) {
  if (!loss_) return false;
  if (asks_vote(message)) return message.from != loss_->leader || message.index < loss_->index;
  if (message.term == ignored_term_) return true;
  if (message.from != loss_->leader && message.term > ignored_term_ &&
      message.term >= loop_.node().basic_status().hard_state.term) {
    fall_behind(message.from, loss_->index);
  }
  return false;
}

void LostDataGuard::fall_behind(raft::NodeId leader, raft::Index index) {
  const bool first = !loss_;
  loss_ = {LostData::Kind::kBehind, leader, std::max(index, loss_ ? loss_->index : index)};
  // Without the marker, a restart would forget the loss.
  if (const auto saved = save_lost_data(member_.env.files, member_.config, *loss_); !saved) {
    member_.env.process.fatal("this member has lost data, and failed to record the loss on disk: " +
                              saved.error().message);
  }
  if (!first) return;
  loop_.node().allow_campaigns(false);
  loop_.node().step_down();
  member_.logger().error(
      "this member has lost data, or cannot rule that out; it does not vote or serve clients until "
      "it has caught up with a leader (see docs/reference/failure-behavior.md)",
      {{"data-dir", member_.config.data_dir}, {"last-index", log_.last_index().value()}});
}

/// A linearizable read completes when this member has applied, and therefore stored, everything
/// that a leader with a quorum had committed when the read began.
void LostDataGuard::tick(const Position& position) {
  if (position.conf.voters.size() > 1) blank_ = false;
  if (awaits_first_entry_) awaits_first_entry_ = holds_only_bootstrap_entries();
  if (!loss_ || reading_) return;
  // An offline tool or etcd has made this member the only voter since the marker was written.
  if (position.sole_voter && position.applied == initial_state_.commit) return finish_catching_up();
  if (member_.status.leader == 0 || member_.status.term <= ignored_term_.value()) return;
  reading_ = true;
  loop_.read([this, ignored = ignored_term_](const Result<>& read) {
    loop_.run([this, ignored, caught_up = read.has_value()] {
      reading_ = false;
      if (caught_up && ignored == ignored_term_ && !member_.stopping) finish_catching_up();
    });
  });
}

void LostDataGuard::finish_catching_up() {
  if (!clear_lost_data(member_.env.files, member_.config)) return;  // The next tick tries again.
  loss_.reset();
  loop_.node().allow_campaigns(!member_.status.disk_dead);
  member_.logger().info("this member has caught up after losing data, and votes again",
                        {{"last-index", log_.last_index().value()}});
}

void LostDataGuard::exit_as_wiped() {
  // If the marker cannot be written, the next start finds the same evidence again.
  (void)save_lost_data(member_.env.files, member_.config, {});
  member_.env.process.fatal(lost_data_advice(member_.config, member_.id));
}

}  // namespace truss::server
