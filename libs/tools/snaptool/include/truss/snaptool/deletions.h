#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "truss/snaptool/key_source.h"

namespace truss::snaptool {

/// Receives a put or a deletion. Calls come one at a time, possibly on the client's thread.
using EventSink = std::function<Result<>(const schema::KeyValueView& kv, bool deleted)>;

/// Passes on the keys in `range` as they were at the last compaction, in key order, and then every
/// later change, oldest first. Returns the revision of that compaction, or 0.
/// *Errors:* as for find_deletions(), also if a compaction overtakes the listing; those of `sink`.
Result<std::int64_t> live_history(MemberReader member, const KeySet& range, const EventSink& sink);

/// The revisions from `first` to `last`, inclusive.
struct RevisionRange {
  std::int64_t first = 1;
  std::int64_t last = std::numeric_limits<std::int64_t>::max();

  bool contains(std::int64_t revision) const { return first <= revision && revision <= last; }
};

/// What one revision deleted, or the deletion of a Kubernetes namespace.
struct Deletion {
  RevisionRange revisions;
  std::uint64_t keys = 0;
  std::string key;  ///< the first deleted key, or the key of the namespace
  bool of_namespace = false;
};

struct DeletionFilter {
  RevisionRange revisions{};  ///< deletions at other revisions are ignored
  /// Selects the keys that Deletions::listed counts. If it is null, that list stays empty.
  std::function<bool(ByteView key)> is_listed{};
};

/// The deletions in a running cluster's history.
struct Deletions {
  std::map<std::string, std::int64_t> keys;  ///< the revision of each key's latest deletion
  std::int64_t compacted = 0;      ///< deletions up to this revision cannot be found any more
  std::int64_t revision = 0;       ///< the last revision that was searched
  std::vector<Deletion> listed{};  ///< one for each revision, in ascending order
};

/// Finds the keys in `range` that were deleted since the last compaction. Before etcd 3.4.31 and
/// 3.5.13, the search needs permission to read all keys.
/// *Errors:* kFailedPrecondition if the member rejects the watch, or the keys exceed 256 MiB;
/// kDeadlineExceeded if the member sends nothing for a minute; those of the member.
Result<Deletions> find_deletions(MemberReader member, const KeySet& range,
                                 const DeletionFilter& filter = {});

/// Returns whether `value` is a Kubernetes object whose deletion has started.
bool has_deletion_timestamp(ByteView value);

/// Returns each deleted key as it was just before its deletion. The deletion of a Kubernetes object
/// starts when it gets a deletionTimestamp, and the source moves its entry in `deletions` back to
/// that revision unless it has been compacted. Both arguments outlive the source.
std::unique_ptr<KeySource> keys_before(MemberReader member, Deletions& deletions);

}  // namespace truss::snaptool
