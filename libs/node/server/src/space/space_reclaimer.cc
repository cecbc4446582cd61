#include "space/space_reclaimer.h"

#include <algorithm>

#include "truss/schema/records.h"
#include "truss/wal/segment.h"

namespace truss::server {
namespace {

constexpr Duration kBetweenShrinks = std::chrono::seconds(30);
constexpr std::uint64_t kMinShrinkBytes = 64 << 10;
/// A snapshot may have been skipped because its file did not fit.
constexpr Duration kSnapshotRetry = std::chrono::seconds(5);

/// Commits the database without changing its contents.
Result<> rewrite_consistent_index(bolt::Tx& tx) {
  TRUSS_ASSIGN(auto meta, tx.create_bucket_if_absent(schema::bucket_name(schema::BucketId::kMeta)));
  TRUSS_ASSIGN(const auto index, meta.get(schema::kConsistentIndexKey));
  if (!index) return fail(Code::kNotFound, "the database has no consistent index");
  return meta.put(schema::kConsistentIndexKey, std::string(*index));
}

}  // namespace

/// The purger keeps one WAL segment and all `.snap` files, and does not pause between deletions.
SpaceReclaimer::SpaceReclaimer(Dependencies dependencies)
    : p_(dependencies),
      member_(dependencies.member),
      purger_({p_.purge_executor, member_.clock(), member_.env.files, member_.logger(),
               member_.dir.wal, member_.dir.snap, 1, 0, Duration{},
               [this] { return must_keep_wal(); }}) {}

/// The WAL may hold the only good copy of a record in an unverified or corrupt page.
bool SpaceReclaimer::must_keep_wal() const {
  return p_.backend.verification() != mvcc::Verification::kIntact && !member_.status.disk_full;
}

/// A segment can be purged only if a raft snapshot and both committed states (roots) of the
/// database are beyond it. An idle member produces neither, so this function requests both.
void SpaceReclaimer::purge_wal() {
  if (member_.config.max_wals == 0) return;
  const auto segments = wal::list_segments(member_.env.files, member_.dir.wal);
  if (!segments || segments->size() <= 1) return;
  if (must_keep_wal()) return p_.backend.expedite_verification();
  request_snapshot(segments->back().first_index);
  rewrite_older_root();
  purger_.purge(older_root_);
}

/// A snapshot within the last segment releases all segments before it.
void SpaceReclaimer::request_snapshot(raft::Index tail_start) {
  const raft::Index applied = member_.status.applied_index();
  const MonoTime now = member_.clock().now();
  const bool newly_covers = snapshot_requested_at_ <= tail_start && applied > tail_start;
  // `tail_start` is the first index of the last segment. The first snapshot beyond it is requested
  // immediately, and other requests wait for kSnapshotRetry.
  if (applied == snapshot_requested_at_ || (!newly_covers && now < next_snapshot_)) return;
  snapshot_requested_at_ = applied;
  next_snapshot_ = now + kSnapshotRetry;
  member_.status.snapshot_wanted = true;
  p_.machine.apply({});  // An empty job wakes the apply loop, which may otherwise stay idle.
}

/// The WAL must reach back to the database's previous commit (its older root), whose consistent
/// index is at least `older_root_`. An idle member commits nothing, so this function advances that
/// root with a commit that changes no data.
void SpaceReclaimer::rewrite_older_root() {
  const raft::Index stored(p_.backend.committed_consistent_index());
  if (stored <= older_root_ || std::exchange(rewriting_, true)) return;
  p_.backend.update(rewrite_consistent_index, [this, stored](const Result<>& outcome) {
    p_.executor.post([this, stored, done = outcome.has_value()] {
      rewriting_ = false;
      if (!done) return;
      older_root_ = stored;
      purger_.purge(stored);
    });
  });
}

/// Automatic defragmentation is slow, and begins only when much of the file is free. This function
/// defragments once a sixteenth of the file is free. It then pauses, unless the data in use shrinks
/// by another sixteenth.
void SpaceReclaimer::shrink_database() {
  const MonoTime now = member_.clock().now();
  const std::uint64_t size = p_.backend.size_bytes();
  const std::uint64_t in_use = p_.backend.in_use_bytes();
  const bool worthwhile = in_use + std::max(size / 16, kMinShrinkBytes) <= size;
  const bool due = now >= next_shrink_ || in_use + size / 16 < in_use_at_shrink_;
  if (member_.config.auto_defrag_bytes == 0 || !worthwhile || !due) return;
  if (p_.backend.metrics().defragmenting) return;
  next_shrink_ = now + kBetweenShrinks;
  in_use_at_shrink_ = in_use;
  p_.backend.defragment([](const Result<>&) {});
}

}  // namespace truss::server
