#include "read/lease_table.h"

#include <absl/container/flat_hash_set.h>

#include <algorithm>

// A restore first notes the lease records of the archived changes, and then adds the leases of the
// older base backup. `listed` says whether a lease existed according to the newest record about it.
// `relisted_` says that a complete listing has superseded the base backup's leases.
namespace truss::archive {

void LeaseTable::note(const schema::LeaseRecord& lease) {
  Lease& known = leases_[lease.id];
  known.listed = true;
  if (lease.ttl > 0) known.ttl = lease.ttl;
}

void LeaseTable::note_none() {
  relisted_ = true;
  for (auto& entry : leases_) entry.second.listed = false;
}

void LeaseTable::add_from_base_backup(const schema::LeaseRecord& lease) {
  Lease& known = leases_[lease.id];
  if (!known.listed.has_value()) known.listed = !relisted_;
  if (known.ttl == 0) known.ttl = lease.ttl;
}

void LeaseTable::track(const Event& event) {
  if (event.kv.lease != 0) {
    lease_of_key_[map_key(event.kv.key)] = event.kv.lease;
  } else if (!lease_of_key_.empty()) {
    lease_of_key_.erase(map_key(event.kv.key));
  }
}

LeaseTable::Bucket LeaseTable::bucket(std::int64_t min_ttl) const {
  absl::flat_hash_set<std::int64_t> with_keys;
  for (const auto& entry : lease_of_key_) with_keys.insert(entry.second);
  Bucket out;
  for (const auto& [id, lease] : leases_) {
    // A lease with keys is always restored. Any other lease must be listed and have a known TTL.
    if (!with_keys.contains(id) && (!lease.listed.value_or(false) || lease.ttl == 0)) continue;
    if (lease.ttl == 0) ++out.guessed;
    const std::int64_t ttl = std::max(lease.ttl == 0 ? kGuessedTtlSeconds : lease.ttl, min_ttl);
    out.pairs[schema::lease_key(id)] = schema::encode_lease({.id = id, .ttl = ttl});
  }
  return out;
}

}  // namespace truss::archive
