#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <map>
#include <string>

#include "read/replay.h"
#include "truss/schema/records.h"

namespace truss::archive {

/// For a map of Abseil, whose view of a string isn't the standard's.
inline absl::string_view map_key(ByteView key) { return {key.data(), key.size()}; }

/// Works out the leases of a restored db. Listings lag behind the revisions, so the keys have the
/// last word: a lease that a live key names is there, or that key would never expire.
class LeaseBook {
 public:
  /// Of a lease that was gone before the archiver could ask about it.
  static constexpr std::int64_t kGuessedTtlSeconds = 60;

  // First what the segments say,
  void note(const schema::LeaseRecord& lease);
  void note_gone(std::int64_t id) { leases_[id].listed = false; }
  void note_none();
  void note_named(std::int64_t id) { leases_.try_emplace(id); }
  // then the base's leases, and each record that goes into the db.
  void add_of_base(const schema::LeaseRecord& lease);
  void track(const Event& event);

  struct Bucket {
    std::map<std::string, std::string> pairs;
    std::uint64_t guessed = 0;
  };
  /// Each with all of its time before it, and at least `min_ttl` seconds.
  Bucket bucket(std::int64_t min_ttl) const;

 private:
  struct Lease {
    std::int64_t ttl = 0;        ///< 0: not known
    std::optional<bool> listed;  ///< nullopt: no listing has spoken of it
  };
  absl::flat_hash_map<std::int64_t, Lease> leases_;
  absl::flat_hash_map<std::string, std::int64_t> lease_of_key_;
  bool listed_anew_ = false;
};

}  // namespace truss::archive
