#include "write/lease_follower.h"

#include <algorithm>
#include <utility>

#include "truss/schema/records.h"

// Watches do not report leases, so the archiver queries them when a put refers to one, and lists
// them periodically. `recorded_` has the archived leases, and `with_ttl_` those with a known TTL.
namespace truss::archive {

void LeaseFollower::prefetch(const std::vector<Change>& changes) {
  absl::btree_set<std::int64_t> ids;
  for (const Change& change : changes) {
    for (const std::int64_t id : change.leases) {
      if (!with_ttl_.contains(id)) ids.insert(id);
    }
  }
  prefetched_.clear();
  // An error is not returned, because the keys are worth storing even if the cluster has just died.
  if (!failing_)
    failing_ = !source_.lease_ttls({ids.begin(), ids.end()}, MonoTime::max(), prefetched_);
}

void LeaseFollower::on_referenced(std::int64_t id) {
  if (const auto found = prefetched_.extract(id)) record(id, found.mapped());
}

void LeaseFollower::on_listed(const std::vector<std::int64_t>& ids, Time time, MonoTime deadline) {
  if (!std::exchange(listed_, true)) {  // It is unknown which leases ended while no archiver ran.
    writer_.stamp(time);
    writer_.note(Tag::kNoLeases, 0);
    recorded_.clear();
    with_ttl_.clear();
  }
  if (!std::equal(ids.begin(), ids.end(), recorded_.begin(), recorded_.end())) writer_.stamp(time);
  absl::erase_if(recorded_, [&](std::int64_t id) {
    if (std::binary_search(ids.begin(), ids.end(), id)) return false;
    writer_.note(Tag::kLeaseGone, id);
    with_ttl_.erase(id);
    return true;
  });
  std::vector<std::int64_t> unknown;
  std::ranges::copy_if(ids, std::back_inserter(unknown),
                       [&](std::int64_t id) { return !with_ttl_.contains(id); });
  LeaseTtls ttls;
  failing_ = clock_.now() < deadline && !source_.lease_ttls(unknown, deadline, ttls);
  for (const std::int64_t id : unknown) {
    const auto found = ttls.find(id);
    record(id, found == ttls.end() ? 0 : found->second);
  }
}

/// Writes a lease record if the lease is new or its TTL has become known. A `ttl` of 0 is unknown.
void LeaseFollower::record(std::int64_t id, std::int64_t ttl) {
  // A TTL of 0 can mean that the leader has not applied the grant yet, so the lease is queried
  // again.
  if (ttl > 0) with_ttl_.insert(id);
  if (recorded_.insert(id).second || ttl > 0)
    writer_.note(Tag::kLease, schema::encode_lease({.id = id, .ttl = ttl}));
}

}  // namespace truss::archive
