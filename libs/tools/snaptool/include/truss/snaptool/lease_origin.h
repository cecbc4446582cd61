#pragma once

#include <cstdint>
#include <optional>

#include "truss/snaptool/key_source.h"

/// Tells a lease that has ended in a cluster from one that has never existed there. A cluster gives
/// the same response for both. *Thread:* one.
namespace truss::snaptool {

/// *Errors:* those of the member.
Result<bool> has_lease(client::Client& member, std::int64_t id);
/// *Errors:* kCorruption.
Result<bool> has_lease(DbFile& file, std::int64_t id);
/// Returns whether the file lists this member of a cluster. *Errors:* kCorruption.
Result<bool> has_member(DbFile& file, std::uint64_t id);

/// Decides whether a cluster once had a key of a backup or of another cluster, with its lease.
class LeaseOrigin {
 public:
  /// `same_ids` says that the source has the IDs of `cluster`. The user may read `readable`.
  LeaseOrigin(client::Client& cluster, KeyReader source, KeySet readable, bool same_ids);

  /// The cluster's history decides, if it reaches back to the key. Otherwise, no record of the
  /// cluster may contradict the source, and the cluster must have the source's IDs or share a
  /// record with it, as it does after a restore.
  /// *Errors:* those of the cluster and of the source.
  Result<bool> cluster_had(const schema::KeyValueView& kv);

 private:
  Result<bool> is_related(const KeySet& keys, std::int64_t revision);

  client::Client& cluster_;
  KeyReader source_;
  KeySet readable_;
  bool same_ids_;
  std::optional<bool> related_;
};

}  // namespace truss::snaptool
