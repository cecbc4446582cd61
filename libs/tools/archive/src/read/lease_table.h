#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <map>
#include <string>

#include "read/replay.h"
#include "truss/schema/records.h"

namespace truss::archive {

/// Converts a key for lookups in an Abseil map, whose string_view is not std::string_view.
inline absl::string_view map_key(ByteView key) { return {key.data(), key.size()}; }

/// Computes the leases of a restored database. Lease listings lag behind the revisions, so keys
/// take precedence: a lease that a live key refers to always exists, or that key would never
/// expire.
class LeaseTable {
 public:
  /// The TTL of a lease that disappeared before the archiver could query it.
  static constexpr std::int64_t kGuessedTtlSeconds = 60;

  // A restore's first pass calls these for the archived changes: a lease exists, a lease
  // has ended, a complete listing begins, and a put refers to a lease.
  void note(const schema::LeaseRecord& lease);
  void note_gone(std::int64_t id) { leases_[id].listed = false; }
  void note_none();
  void note_named(std::int64_t id) { leases_.try_emplace(id); }
  // The second pass calls these for the base backup's leases and for each record that it writes.
  void add_from_base_backup(const schema::LeaseRecord& lease);
  void track(const Event& event);

  struct Bucket {
    std::map<std::string, std::string> pairs;
    std::uint64_t guessed = 0;  ///< The number of leases that received kGuessedTtlSeconds.
  };
  /// Returns the `lease` bucket. Each lease has its full TTL, and at least `min_ttl` seconds.
  Bucket bucket(std::int64_t min_ttl) const;

 private:
  struct Lease {
    std::int64_t ttl = 0;        ///< 0 if unknown.
    std::optional<bool> listed;  ///< nullopt if no listing has mentioned the lease.
  };
  absl::flat_hash_map<std::int64_t, Lease> leases_;
  absl::flat_hash_map<std::string, std::int64_t> lease_of_key_;
  bool relisted_ = false;  ///< A complete listing has replaced the leases of the base backup.
};

}  // namespace truss::archive
