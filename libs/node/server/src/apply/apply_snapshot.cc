#include <algorithm>
#include <iterator>

#include "apply/apply_loop.h"
#include "truss/apply/v2_keys.h"
#include "truss/common/check.h"
#include "truss/snap/v2_store.h"

/// The part of ApplyLoop that handles snapshots. It creates snapshots of the current state for
/// peers, pauses for a repair, and replaces the state with a snapshot from the leader.
namespace truss::server {

raft::Snapshot ApplyLoop::present_snapshot() const {
  TRUSS_CHECK(p_.executor.is_current());
  raft::Snapshot snapshot;
  snapshot.metadata = {membership_.conf_state(), applied_, term_};
  snapshot.data = SharedBytes::copy(snap::write_v2_store(membership_.document()));
  return snapshot;
}

// --- Sending ---------------------------------------------------------------------------------

bool ApplyLoop::send_snapshot(raft::Message message) {
  std::lock_guard lock(mutex_);
  if (sends_.size() >= kMaxSends) return false;
  sends_.push_back(std::move(message));
  if (scheduled_) return true;
  scheduled_ = true;
  p_.executor.post([this] { turn(); });
  return true;
}

/// Sends the current state instead of the snapshot that raft chose, because the database exists at
/// no other index.
void ApplyLoop::serve_sends() {
  std::vector<raft::Message> sends;
  {
    std::lock_guard lock(mutex_);
    sends.swap(sends_);
  }
  if (sends.empty()) return;
  // After a restart, the database may be ahead of the entries that have been replayed.
  if (applied_.value() < p_.backend.consistent_index() || applied_ == raft::Index{}) {
    for (const raft::Message& m : sends) p_.raft.report_snapshot(m.to, false);
    return;
  }
  for (raft::Message& m : sends) {
    m.snapshot = present_snapshot();
    m.has_snapshot = true;
  }
  auto shared = std::make_shared<std::vector<raft::Message>>(std::move(sends));
  if (p_.backend.commit_exactly([this, shared] { p_.snapshots.send(std::move(*shared)); })) {
    return;
  }
  // The database cannot be committed at exactly this index yet. Commit it, and then try again.
  put_back(std::move(*shared));
  pause();
  p_.backend.commit([this] { resume(); });
}

void ApplyLoop::put_back(std::vector<raft::Message> sends) {
  std::lock_guard lock(mutex_);
  sends_.insert(sends_.begin(), std::make_move_iterator(sends.begin()),
                std::make_move_iterator(sends.end()));
}

// --- Repairing -------------------------------------------------------------------------------

void ApplyLoop::pause_for_repair(Task paused) {
  p_.executor.post([this, paused = std::move(paused)]() mutable {
    if (!paused_) {
      pause();
      return paused();
    }
    p_.executor.post_at(
        member_.clock().now() + member_.config.heartbeat_interval,
        [this, later = std::move(paused)]() mutable { pause_for_repair(std::move(later)); });
  });
}

void ApplyLoop::resume_after_repair(bool replaced) {
  if (replaced) p_.executor.post([this] { p_.store.set_lease_links(&p_.lessor); });
  resume();
}

// --- Receiving -------------------------------------------------------------------------------

/// Replaces `snapshot` with the newest queued one, and drops the jobs that the latter covers. Their
/// entries are still reported to raft, because it limits the entries that are being applied.
void ApplyLoop::skip_to_newest(raft::Snapshot& snapshot) {
  std::vector<raft::Message> responses;
  {
    std::lock_guard lock(mutex_);
    const auto has_snapshot = [](const ApplyJob& job) { return !job.snapshot.empty(); };
    const auto newest = std::find_if(jobs_.rbegin(), jobs_.rend(), has_snapshot).base();
    for (auto job = jobs_.begin(); job != newest; ++job) {
      if (has_snapshot(*job)) snapshot = std::move(job->snapshot);
      std::move(job->responses.begin(), job->responses.end(), std::back_inserter(responses));
    }
    jobs_.erase(jobs_.begin(), newest);
  }
  if (!responses.empty()) p_.raft.applied(applied_, std::move(responses));
}

void ApplyLoop::begin_install(raft::Snapshot snapshot) {
  skip_to_newest(snapshot);
  const raft::Index index = snapshot.metadata.index;
  if (index <= applied_) return;
  logger_.info("applying snapshot",
               {{"current-applied-index", applied_.value()},
                {"incoming-leader-snapshot-index", index.value()},
                {"incoming-leader-snapshot-term", snapshot.metadata.term.value()}});
  pause();
  status_.applying_snapshot = true;
  auto shared = std::make_shared<raft::Snapshot>(std::move(snapshot));
  p_.snapshots.install(index, [this, shared, before = p_.store.current_revision()] {
    p_.executor.post([this, shared, before] {
      finish_install(*shared);
      report_skipped_revisions(before + 1);
      paused_ = false;
      turn();
    });
  });
}

/// The snapshot may contain this member's pending proposals, which are then never applied. This
/// function tells their origins, and the change log, which records the revisions that they create.
void ApplyLoop::report_skipped_revisions(std::int64_t first) {
  ChangeLog* const log = p_.waiters.change_log();
  const std::int64_t last = p_.store.current_revision();
  p_.waiters.shared_keys().skipped_to(last);  // Joining a key creates no revision.
  if (first > last) return;
  if (log != nullptr && p_.waiters.has_undecided()) log->missed(first, last);
  for (const auto& origin : p_.waiters.undecided_origins()) origin->may_be_in_snapshot();
}

void ApplyLoop::finish_install(const raft::Snapshot& snapshot) {
  TRUSS_CHECK(p_.executor.is_current());
  const auto before = membership_.members();
  if (const Result<> loaded = load_installed(snapshot); !loaded) {
    member_.env.process.fatal("cannot install the leader's snapshot at index " +
                              std::to_string(snapshot.metadata.index.value()) + ": " +
                              loaded.error().message);
  }
  applied_ = snapshot_index_ = snapshot.metadata.index;
  term_ = snapshot.metadata.term;
  cluster_.detach();  // The next entry corrects the membership in the new database.
  legacy_seen_ = false;
  status_.applied.store(applied_.value(), std::memory_order_release);
  status_.applying_snapshot = false;
  logger_.info("applied snapshot", {{"current-applied-index", applied_.value()},
                                    {"revision", p_.store.current_revision()}});
  member_.membership_log.record(*membership_.members(), applied_, MembershipLog::Source::kSnapshot);
  replace_peers(*before);
  p_.snapshots.installed(applied_);
  p_.listener.snapshot_installed();
  p_.raft.applied(applied_, {});
}

/// Updates the transport to the new member list, and keeps the streams to the remaining members.
void ApplyLoop::replace_peers(const std::vector<Member>& before) {
  const raft::NodeId self = member_.id;
  Transport& transport = member_.env.transport;
  const auto now = membership_.members();
  const auto has = [](const std::vector<Member>& list, raft::NodeId id) {
    return std::any_of(list.begin(), list.end(), [id](const Member& m) { return m.id == id; });
  };
  for (const Member& member : before) {
    if (member.id != self && !has(*now, member.id)) transport.remove_peer(member.id);
  }
  for (const Member& member : *now) {
    if (member.id == self) continue;
    if (has(before, member.id)) {
      transport.update_peer(member.id, member.peer_urls);
    } else {
      transport.add_peer(member.id, member.peer_urls);
    }
  }
}

Result<> ApplyLoop::load_installed(const raft::Snapshot& snapshot) {
  TRUSS_TRY(p_.lessor.restore());
  p_.store.set_lease_links(&p_.lessor);
  TRUSS_TRY(p_.alarms.load(p_.backend));
  TRUSS_TRY(p_.auth_store.recover());
  TRUSS_ASSIGN(const auto document,
               snap::parse_v2_store(snapshot.data.view(), snap::V2Keys::kIgnore));
  if (!reject_v2_keys(snapshot, "")) status_.snapshot_wanted = true;
  membership_.load(document);
  return membership_.recover(p_.backend);
}

}  // namespace truss::server
