#include "requests/waiters.h"

#include <algorithm>
#include <iterator>

#include "truss/server/errors.h"

namespace truss::server {

bool Waiters::add(std::uint64_t id, MonoTime now, Callback done,
                  std::shared_ptr<RequestOrigin> origin) {
  Shard& s = shard(id);
  {
    std::lock_guard lock(s.mutex);
    if (!s.stopped) {
      s.waiting.insert_or_assign(id, Waiter{now, std::move(done), std::move(origin)});
      s.by_age.emplace_back(now, id);
      return true;
    }
  }
  done(Unexpected(errors::stopped()));
  return false;
}

bool Waiters::answer(std::uint64_t id, Result<ApplyResponse> response) {
  Shard& s = shard(id);
  Callback done;
  {
    std::lock_guard lock(s.mutex);
    const auto it = s.waiting.find(id);
    if (it == s.waiting.end()) return false;
    done = std::move(it->second.done);
    if (!response) remember_failed(s, id, std::move(it->second.origin));
    s.waiting.erase(it);
    s.drop_answered();
  }
  done(std::move(response));
  return true;
}

Waiters::Applied Waiters::take_applied(std::uint64_t id) {
  Shard& s = shard(id);
  std::lock_guard lock(s.mutex);
  const auto it = s.waiting.find(id);
  if (it == s.waiting.end()) {
    auto failed = s.failed.extract(id);
    return {nullptr, failed ? std::move(failed.mapped()) : nullptr};
  }
  Applied applied{std::move(it->second.done), std::move(it->second.origin)};
  s.waiting.erase(it);
  s.drop_answered();
  return applied;
}

void Waiters::remember_failed(Shard& s, std::uint64_t id,
                              std::shared_ptr<RequestOrigin> origin) const {
  if (origin == nullptr || (change_log() == nullptr && !origin->needs_outcome())) return;
  s.failed.emplace(id, std::move(origin));
  for (auto it = s.failed.begin(); it != s.failed.end() && s.failed.size() > kMaxFailedPerShard;) {
    it = it->second->needs_outcome() ? std::next(it) : s.failed.erase(it);
  }
}

void Waiters::set_change_log(std::shared_ptr<ChangeLog> log) {
  change_log_owner_ = std::move(log);
  change_log_.store(change_log_owner_.get(), std::memory_order_release);
}

bool Waiters::has_undecided() const {
  return std::ranges::any_of(shards_, [](const Shard& s) {
    std::lock_guard lock(s.mutex);
    return !s.waiting.empty() || !s.failed.empty();
  });
}

std::vector<std::shared_ptr<RequestOrigin>> Waiters::undecided_origins() const {
  std::map<std::uint64_t, std::shared_ptr<RequestOrigin>> by_id;
  for (const Shard& s : shards_) {
    std::lock_guard lock(s.mutex);
    by_id.insert(s.failed.begin(), s.failed.end());
    for (const auto& [id, waiter] : s.waiting) {
      if (waiter.origin != nullptr) by_id.emplace(id, waiter.origin);
    }
  }
  std::vector<std::shared_ptr<RequestOrigin>> origins;
  origins.reserve(by_id.size());
  for (auto& [id, origin] : by_id) origins.push_back(std::move(origin));
  return origins;
}

bool Waiters::waiting(std::uint64_t id) const {
  const Shard& s = shard(id);
  std::lock_guard lock(s.mutex);
  return s.waiting.contains(id);
}

std::vector<std::uint64_t> Waiters::unapplied() const {
  std::vector<std::uint64_t> ids;
  for (const Shard& s : shards_) {
    std::lock_guard lock(s.mutex);
    for (const auto& [id, waiter] : s.waiting) {
      if (!waiter.kept) ids.push_back(id);
    }
  }
  std::sort(ids.begin(), ids.end());
  return ids;
}

void Waiters::keep(std::uint64_t id) {
  Shard& s = shard(id);
  std::lock_guard lock(s.mutex);
  const auto it = s.waiting.find(id);
  if (it != s.waiting.end()) it->second.kept = true;
}

std::vector<Waiters::Expired> Waiters::take_older_than(MonoTime limit) {
  std::vector<Expired> out;
  for (Shard& s : shards_) {
    std::lock_guard lock(s.mutex);
    for (; !s.by_age.empty() && s.by_age.front().first <= limit; s.by_age.pop_front()) {
      const auto it = s.waiting.find(s.by_age.front().second);
      if (it == s.waiting.end() || it->second.kept) continue;
      out.push_back({it->second.since, std::move(it->second.done)});
      remember_failed(s, it->first, std::move(it->second.origin));
      s.waiting.erase(it);
    }
  }
  return out;
}

void Waiters::stop() {
  std::vector<Callback> open;
  for (Shard& s : shards_) {
    std::lock_guard lock(s.mutex);
    s.stopped = true;
    for (auto& [id, waiter] : s.waiting) open.push_back(std::move(waiter.done));
    s.waiting.clear();
    s.by_age.clear();
  }
  for (Callback& done : open) done(Unexpected(errors::stopped()));
}

std::size_t Waiters::size() const {
  std::size_t total = 0;
  for (const Shard& s : shards_) {
    std::lock_guard lock(s.mutex);
    total += s.waiting.size();
  }
  return total;
}

}  // namespace truss::server
