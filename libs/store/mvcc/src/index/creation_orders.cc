#include "index/creation_orders.h"

#include <algorithm>
#include <ranges>

namespace truss::mvcc {
namespace {

/// A read may lag behind this many deletions.
constexpr std::size_t kRememberedDeletions = 64;
constexpr std::size_t kMaxOrderedRanges = 32;
constexpr std::size_t kMaxOrderedBoundsBytes = 8 << 10;

}  // namespace

bool CreationOrder::follow(const KeyRange& range, const GenerationLog& log) {
  const auto events = log.since(followed_);
  if (!events) return false;
  followed_ = log.newest();
  for (const GenerationLog::Event& event : *events) {
    if (!range.contains(event.entry->key())) continue;
    const CreatedKey key{event.created, event.entry};
    if (event.born) {
      // Nested transactions can create a key twice in one revision.
      if (!keys_.emplace(key, Lifetime{.born = event.revision}).second) return false;
      continue;
    }
    const auto deleted = keys_.find(key);
    if (deleted == keys_.end()) return false;
    deleted->second.deleted = event.revision;
    deleted_.push_back(key);
    if (deleted_.size() <= kRememberedDeletions) continue;
    complete_from_ = keys_.extract(deleted_.front()).mapped().deleted;
    deleted_.pop_front();
  }
  return true;
}

std::optional<FirstCreated> CreationOrder::first(const CreationQuery& query) const {
  if (query.at < complete_from_) return std::nullopt;
  FirstCreated found;
  const std::int64_t most = std::min(query.most, query.at.main);
  if (query.least > most) return found;
  const std::ranges::subrange matches(keys_.lower_bound({query.least, nullptr}),
                                      keys_.lower_bound({most + 1, nullptr}));
  const auto take = [&](const auto& item) {
    const auto& [key, lifetime] = item;
    if (lifetime.born <= query.at && query.at < lifetime.deleted) found.push_back(key);
    return found.size() == 2;
  };
  query.descending ? (void)std::ranges::any_of(matches | std::views::reverse, take)
                   : (void)std::ranges::any_of(matches, take);
  return found;
}

/// An order costs more than a scan. It is therefore wanted only if it would have lasted since the
/// previous request.
CreationOrders::Answer CreationOrders::first(const KeyRange& range, const GenerationLog& log,
                                             const CreationQuery& query) {
  if (range.key.size() + range.end.size() > kMaxOrderedBoundsBytes) return {};
  const std::scoped_lock lock(mutex_);
  Known& known = use(range);
  const bool is_repeated = log.since(std::exchange(known.asked_at, log.newest())).has_value();
  if (known.order && !known.order->follow(range, log)) known.order.reset();
  const Answer answer =
      known.order ? Answer{.keys = known.order->first(query)} : Answer{.wants_order = is_repeated};
  trim();
  return answer;
}

void CreationOrders::keep(const KeyRange& range, CreationOrder order) {
  const std::scoped_lock lock(mutex_);
  if (Known& known = use(range); !known.order) known.order = std::move(order);
  trim();
}

void CreationOrders::clear() {
  const std::scoped_lock lock(mutex_);
  known_.clear();
}

CreationOrders::Known& CreationOrders::use(const KeyRange& range) {
  const auto found = std::ranges::find_if(
      known_, [&](const Known& known) { return known.key == range.key && known.end == range.end; });
  if (found == known_.end())
    return known_.emplace_front(std::string(range.key), std::string(range.end));
  known_.splice(known_.begin(), known_, found);
  return *found;
}

void CreationOrders::trim() {
  std::size_t ranges = 0;
  std::size_t keys = 0;
  const auto is_excess = [&](const Known& known) {
    keys += known.order ? known.order->size() : 0;
    return ++ranges > kMaxOrderedRanges || keys > kMaxKeys;
  };
  known_.erase(std::ranges::find_if(known_, is_excess), known_.end());
}

}  // namespace truss::mvcc
