#include "write/lease_follower.h"

#include <algorithm>
#include <utility>

#include "truss/schema/records.h"

namespace truss::archive {

void LeaseFollower::on_named(std::int64_t id) {
  if (!noted_.contains(id)) ask_ttl(id);
}

void LeaseFollower::on_listed(const std::vector<std::int64_t>& ids, Time time) {
  if (!std::exchange(listed_, true)) {  // nobody knows which ones went while the archiver was away
    writer_.stamp(time);
    writer_.note(Tag::kNoLeases, 0);
    noted_.clear();
    asked_.clear();
  }
  if (!std::equal(ids.begin(), ids.end(), noted_.begin(), noted_.end())) writer_.stamp(time);
  absl::erase_if(noted_, [&](std::int64_t id) {
    if (std::binary_search(ids.begin(), ids.end(), id)) return false;
    writer_.note(Tag::kLeaseGone, id);
    asked_.erase(id);
    return true;
  });
  for (const std::int64_t id : ids) {
    ask_ttl(id);
    if (noted_.insert(id).second) writer_.note(Tag::kLease, schema::encode_lease({.id = id}));
  }
  left_ = budget_;
}

void LeaseFollower::ask_ttl(std::int64_t id) {
  if (left_ <= Duration(0) || asked_.contains(id)) return;
  const MonoTime start = clock_.now();
  const auto ttl = source_.lease_ttl(id);
  left_ = ttl ? left_ - (clock_.now() - start) : Duration(0);
  if (!ttl) return;  // the keys are worth storing even if the cluster has just died
  // The leader answers, and may not have applied the grant yet: the next listing asks again.
  if (*ttl > 0) asked_.insert(id);
  noted_.insert(id);
  writer_.note(Tag::kLease, schema::encode_lease({.id = id, .ttl = *ttl}));
}

}  // namespace truss::archive
