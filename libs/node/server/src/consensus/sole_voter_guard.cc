#include "consensus/sole_voter_guard.h"

#include <algorithm>
#include <utility>

#include "consensus/raft_loop.h"
#include "members/mark_file.h"
#include "requests/log_request.h"
#include "truss/cluster/revision_bump.h"

namespace truss::server {
namespace {

/// For this long after a start, a stranger's vote request is evidence. Later, it more likely
/// comes from a forgotten member of an earlier cluster.
constexpr Duration kStrangerWindow = std::chrono::minutes(1);
/// Etcd and Truss dial a missing peer every 100 ms.
constexpr Duration kListeningTime = std::chrono::milliseconds(300);
/// The number of election timeouts without a stranger after which the member leads again.
constexpr int kTimeoutsOfSilence = 10;

}  // namespace

bool is_startup_entry(const raft::Entry& entry) {
  if (entry.type != raft::EntryType::kNormal) return false;
  if (entry.data.empty()) return true;
  const auto request = decode_log_request(entry.data.view());
  return request && (std::holds_alternative<MemberAttributesSet>(request->op) ||
                     std::holds_alternative<ClusterVersionSet>(request->op) ||
                     std::holds_alternative<LegacyRequest>(request->op));
}

void exit_as_wiped(const ThisMember& member) {
  // If the marker cannot be written, the next start finds the same evidence again.
  (void)save_lost_data(member.env.files, member.config, {});
  member.env.process.fatal(lost_data_advice(member.config, member.id));
}

SoleVoterGuard::SoleVoterGuard(const ThisMember& member, RaftLoop& loop,
                               const raft::MemoryStorage& log, Origin origin)
    : member_(member),
      loop_(loop),
      log_(log),
      replayed_(log.hard_state().commit),
      initial_end_(log.last_index()),
      started_(member.clock().now()),
      blank_(origin.blank),
      contested_(origin.contested),
      last_stranger_(started_) {
  record_origin(origin);
  // A member with the default peer URL has never had peers.
  listening_ = blank_ && !chosen_ && member_.config.advertise_peer_urls_given;
}

/// The log shows a restore only until the next raft snapshot, and it does not show
/// --force-new-cluster at all, so a marker file keeps that knowledge.
void SoleVoterGuard::record_origin(const Origin& origin) {
  FileSystem& files = member_.env.files;
  const std::string path = join_path(member_.dir.member, "authoritative");
  const bool recorded = exists(files, path);
  chosen_ = !origin.fresh && (recorded || origin.restored || member_.config.force_new_cluster);
  if (chosen_ == recorded) return;
  const Result<> updated = chosen_ ? make_mark(files, path) : files.remove(path);
  if (updated) return;
  member_.logger().warn("failed to update the marker file of a restored or forced cluster",
                        {{"path", path}, {"error", updated.error().message}});
}

bool SoleVoterGuard::applies(const RaftPosition& position) const {
  return position.sole_voter ||
         (position.conf.voters.empty() && position.applied < replayed_ &&
          member_.config.new_cluster && member_.config.initial_cluster.size() <= 1);
}

bool SoleVoterGuard::has_just_started() const {
  return member_.clock().now() - started_ < kStrangerWindow;
}

bool SoleVoterGuard::intercepts(const raft::Message& message, const RaftPosition& position) {
  if (!position.sole_voter || position.applied < replayed_) return true;
  if (message.term <= kBootstrapTerm || member_.membership.is_removed(message.from)) return true;
  const bool leads = !asks_vote(message);
  if (leads && !chosen_ && !blank_ && !has_forked()) {
    check_unknown_leader(message);
    end_contest();
    return false;
  }
  // An entry from before this start may add the sender, and may not have been applied yet.
  if (position.applied < initial_end_ && !contested_) return true;
  const bool recent = contested_ || has_just_started();
  if (chosen_ || !(leads || (recent && message.log_term > kBootstrapTerm))) {
    report_stranger(message.from);
  } else if (blank_) {
    exit_as_wiped(member_);
  } else {
    contest(message.from);
  }
  return true;
}

void SoleVoterGuard::on_dial(raft::NodeId stranger, const RaftPosition& position) {
  if (!listening_ || !position.sole_voter || stranger == member_.id) return;
  member_.logger().error(
      "a running cluster has a member at this peer URL, so this member does not start a new "
      "cluster; `etcdctl member list` on that cluster shows this member's former ID",
      {{"from", id_text(stranger)}});
  exit_as_wiped(member_);
}

/// Whether the member has stored requests that another leader cannot have.
bool SoleVoterGuard::has_forked() const {
  if (contested_ && contested_->index != raft::Index()) return true;
  if (!member_.status.is_leader || log_.last_index() <= initial_end_) return false;
  std::vector<raft::Entry> own;
  return !log_.entries(initial_end_ + 1, log_.last_index() + 1, UINT64_MAX, own) ||
         !std::ranges::all_of(own, is_startup_entry);
}

void SoleVoterGuard::check_unknown_leader(const raft::Message& message) const {
  const raft::BasicStatus own = loop_.node().basic_status();
  if (message.type != raft::MessageType::kHeartbeat || message.commit <= own.last_index ||
      message.term < own.hard_state.term) {
    return;
  }
  // Either side may be the outdated one, so the directory is not marked as wiped.
  (void)save_lost_data(member_.env.files, member_.config,
                       {LostData::Kind::kContested, message.from, own.last_index});
  member_.env.process.fatal(
      "unknown leader " + id_text(message.from) + " expects entries that " +
      member_.config.data_dir +
      " lacks; if the directory is an outdated copy, replace this member (see "
      "docs/guides/membership.md); to keep this member's data instead, restart it once with "
      "--force-new-cluster " +
      cluster::kRevisionBumpFlags);
}

void SoleVoterGuard::contest(raft::NodeId stranger) {
  last_stranger_ = member_.clock().now();
  if (!std::exchange(reported_stranger_, true)) {
    member_.logger().error(
        std::string(
            "an unknown member has this cluster's ID, so this member stops accepting writes; if "
            "its "
            "directory is an outdated copy, replace this member (see docs/guides/membership.md); "
            "otherwise stop the other member, or restart this one once with --force-new-cluster ") +
            cluster::kRevisionBumpFlags,
        {{"from", id_text(stranger)}});
  }
  if (contested_) return;
  contested_ = {LostData::Kind::kContested, stranger,
                has_forked() ? log_.last_index() : raft::Index()};
  // If the marker cannot be written, the next start finds the same evidence again.
  (void)save_lost_data(member_.env.files, member_.config, *contested_);
  loop_.node().allow_campaigns(false);
  loop_.node().step_down();
}

void SoleVoterGuard::end_contest() {
  if (contested_ && clear_lost_data(member_.env.files, member_.config)) contested_.reset();
}

void SoleVoterGuard::report_stranger(raft::NodeId stranger) {
  if (std::exchange(reported_stranger_, true)) return;
  member_.logger().error(
      "ignoring raft messages from an unknown member that has this cluster's ID; if it belongs to "
      "an earlier cluster, stop it; otherwise this member has lost data and must be replaced (see "
      "docs/guides/membership.md)",
      {{"from", id_text(stranger)}});
}

void SoleVoterGuard::tick(const RaftPosition& position) {
  if (position.conf.voters.size() > 1) blank_ = false;
  if (may_campaign()) return;
  const MonoTime now = member_.clock().now();
  if (now - started_ >= kListeningTime) listening_ = false;
  if (now - last_stranger_ >= kTimeoutsOfSilence * member_.config.election_timeout) end_contest();
}

}  // namespace truss::server
