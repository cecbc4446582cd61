#include "truss/recovery/replayable_wal.h"

#include <algorithm>

#include "truss/cluster/membership.h"
#include "truss/recovery/settings.h"
#include "truss/wal/segment.h"

namespace truss::recovery {
namespace {

Subject subject_of(schema::BucketId bucket) {
  using enum schema::BucketId;
  if (bucket == kLease) return Subject::kLeases;
  const bool of_auth = bucket == kAuth || bucket == kAuthRoles || bucket == kAuthUsers;
  return of_auth ? Subject::kAuth : Subject::kCluster;
}

/// Finds the last entries that follow each other without a gap.
void find_last_entries(const wal::EntryRuns& entries, ReplayableWal& replayable) {
  for (const wal::EntryRuns::Run& run : entries.runs()) {
    if (run.kind != wal::EntryKind::kGood) continue;
    if (replayable.terms.empty() || run.range.first != replayable.last + 1) {
      replayable.terms.clear();
      replayable.first = run.range.first;
    }
    replayable.last = run.range.last;
    replayable.terms[run.range.first] = run.term;
  }
}

/// Returns whether the WAL lacks an entry, a term or a vote that the sync record shows as synced.
bool lacks_synced(const ReplayableWal& replayable, const wal::SyncRecord& synced) {
  raft::SnapshotMark last{replayable.last,
                          replayable.term_of(replayable.last).value_or(raft::Term())};
  for (const raft::SnapshotMark& mark : replayable.snapshots) {
    if (wal::is_behind(last, mark)) last = mark;
  }
  const raft::HardState& state = replayable.hard_state;
  const bool lost_vote = synced.state.vote != raft::kNoNode && synced.state.vote != state.vote;
  return wal::is_behind(last, synced.log.last()) || synced.state.term > state.term ||
         (synced.state.term == state.term && lost_vote);
}

/// Returns whether the WAL is readable up to its true end. A torn last write is allowed, but
/// corruption in the middle of the last segment, which can look the same, is not.
bool reads_to_its_end(const WalSummary& summary) {
  const auto fault = std::ranges::find_if_not(summary.faults, wal::is_only_unusual);
  if (fault == summary.faults.end()) return true;
  return fault->reads_as_end && summary.segments.back().unreadable_blocks.empty() &&
         !(summary.hole && summary.hole->synced);
}

}  // namespace

std::optional<raft::Term> ReplayableWal::term_of(raft::Index index) const {
  if (terms.empty() || index < first || index > last) return std::nullopt;
  return std::prev(terms.upper_bound(index))->second;
}

/// Whether a replay on an empty database yields all data. It does not if segments were purged, or
/// if a snapshot came from a restore or from a leader, whose keys are in no entry of this WAL.
bool ReplayableWal::is_complete() const {
  if (!intact || !has_first_segment || first > raft::Index(1)) return false;
  return std::ranges::all_of(snapshots, [this](const raft::SnapshotMark& mark) {
    const bool restored = cluster::has_only_changes_through(conf_changes, mark.index);
    return !restored && term_of(mark.index) == mark.term;
  });
}

/// Whether the entries in (older, newer] are present, committed, and leave `bucket` unchanged.
/// `subjects` holds the group of buckets that each entry can change. A term of 0 is unknown.
bool ReplayableWal::leaves_unchanged(schema::BucketId bucket, raft::Index older,
                                     raft::SnapshotMark newer) const {
  const auto term = term_of(newer.index);
  if (bucket == schema::BucketId::kMeta || !term || first > older + 1) return false;
  if (newer.term == raft::Term() ? newer.index > hard_state.commit : newer.term != *term)
    return false;
  // A received snapshot may have overtaken entries that were never committed.
  const auto overtakes = [&](raft::SnapshotMark mark) {
    return mark.index > older && term_of(mark.index) != mark.term;
  };
  return std::ranges::none_of(snapshots, overtakes) &&
         std::none_of(subjects.upper_bound(older), subjects.upper_bound(newer.index),
                      [bucket](const auto& entry) { return entry.second == subject_of(bucket); });
}

ReplayableWal replayable_wal(FileSystem& files, const std::string& wal_dir) {
  const auto synced = wal::read_sync_record(files, wal_dir);
  return replayable_wal(files, wal_dir, summarize_wal(files, wal_dir).value_or(WalSummary()),
                        synced);
}

ReplayableWal replayable_wal(FileSystem& files, const std::string& wal_dir,
                             const WalSummary& summary,
                             const std::optional<wal::SyncRecord>& synced) {
  const wal::LogOutline& log = summary.readable;
  ReplayableWal replayable;
  replayable.identity = log.identity;
  replayable.hard_state = log.last_state;
  replayable.conf_changes = log.conf_changes;
  replayable.subjects = summary.subjects;
  std::ranges::copy_if(log.marks, std::back_inserter(replayable.snapshots),
                       [](raft::SnapshotMark mark) { return mark.index > raft::Index(); });
  find_last_entries(log.entries, replayable);
  if (const auto names = wal::inspect::segments_of(files, wal_dir)) {
    replayable.has_first_segment = names->front().sequence == 0;
    replayable.oldest_start = names->front().first_index;
  }
  replayable.intact =
      replayable.identity && reads_to_its_end(summary) &&
      !(synced && synced->identity == replayable.identity && lacks_synced(replayable, *synced));
  replayable.highest_commit = summary.state.commit;
  if (synced && (!replayable.identity || synced->identity == replayable.identity))
    replayable.highest_commit = std::max(replayable.highest_commit, synced->state.commit);
  // The start of the oldest segment is corrupt. A repair of the database needs the IDs.
  if (!replayable.identity && synced && wal::has_wal(files, wal_dir))
    replayable.identity = synced->identity;
  return replayable;
}

}  // namespace truss::recovery
