#include "free_spans.h"

#include <algorithm>

#include "truss/common/check.h"

namespace truss::bolt {
namespace {

constexpr int kFewRuns = 64;

}  // namespace

void FreeSpans::insert(Run run) {
  by_first_.emplace(run.first, run.count);
  if (indexed_) by_length_.emplace(run.count, run.first);
}

FreeSpans::ByFirst::iterator FreeSpans::erase(ByFirst::const_iterator it) {
  if (indexed_) by_length_.erase({it->second, it->first});
  return by_first_.erase(it);
}

void FreeSpans::add(Run run) {
  count_ += run.count;
  auto after = by_first_.lower_bound(run.first);
  TRUSS_CHECK(after == by_first_.end() || run.first + run.count <= after->first,
              "page freed twice");
  if (after != by_first_.end() && after->first == run.first + run.count) {
    run.count += after->second;
    after = erase(after);
  }
  if (after != by_first_.begin()) {
    auto before = std::prev(after);
    TRUSS_CHECK(before->first + before->second <= run.first, "page freed twice");
    if (before->first + before->second == run.first) {
      run = {before->first, before->second + run.count};
      erase(before);
    }
  }
  insert(run);
}

/// Of the runs below the limit the best fitting one. Where they are few, all are looked at; else
/// the lowest run of each length, the best fitting length first: there may be thousands.
FreeSpans::ByFirst::const_iterator FreeSpans::find_low(std::uint64_t count,
                                                       std::uint64_t limit) const {
  auto best = by_first_.end();
  auto run = by_first_.begin();
  for (int i = 0; i < kFewRuns && run != by_first_.end(); ++i, ++run) {
    const bool low = run->first < limit;
    if (!low && best != by_first_.end()) return best;
    if (run->second < count) continue;
    if (!low) return run;
    if (best == by_first_.end() || run->second < best->second) best = run;
  }
  if (run == by_first_.end()) return best;
  auto lowest = by_first_.end();
  for (auto fit = by_length_.lower_bound({count, 0}); fit != by_length_.end();
       fit = by_length_.lower_bound({fit->first + 1, 0})) {
    if (lowest == by_first_.end() || fit->second < lowest->first) {
      lowest = by_first_.find(fit->second);
    }
    if (lowest->first < limit) break;
  }
  return lowest;
}

FreeSpans::ByFirst::const_iterator FreeSpans::find_outside(std::uint64_t count) const {
  const std::uint64_t end = avoided_.first + avoided_.count;
  const auto is_outside = [&](std::uint64_t page) { return page < avoided_.first || page >= end; };
  if (!indexed_) {
    return std::find_if(by_first_.begin(), by_first_.end(), [&](const auto& run) {
      return run.second >= count && is_outside(run.first);
    });
  }
  auto fit = by_length_.lower_bound({count, 0});
  while (fit != by_length_.end() && !is_outside(fit->second)) {
    fit = by_length_.lower_bound({fit->first, end});
  }
  return fit == by_length_.end() ? by_first_.end() : by_first_.find(fit->second);
}

FreeSpans::ByFirst::const_iterator FreeSpans::find_fit(std::uint64_t count,
                                                       std::uint64_t limit) const {
  if (avoided_.count > 0) return find_outside(count);
  if (indexed_ && limit > 0) return find_low(count, limit);
  if (indexed_) {
    const auto fit = by_length_.lower_bound({count, 0});
    return fit == by_length_.end() ? by_first_.end() : by_first_.find(fit->second);
  }
  auto it = by_first_.begin();
  while (it != by_first_.end() && it->second < count) ++it;
  return it;
}

std::optional<std::uint64_t> FreeSpans::place(std::uint64_t count, std::uint64_t limit) const {
  const auto it = find_fit(count, limit);
  if (it == by_first_.end()) return std::nullopt;
  return it->first;
}

std::optional<Run> FreeSpans::take_end(std::uint64_t high_water) {
  if (by_first_.empty()) return std::nullopt;
  const auto last = std::prev(by_first_.end());
  const Run run{last->first, last->second};
  if (run.first + run.count != high_water) return std::nullopt;
  erase(last);
  count_ -= run.count;
  return run;
}

std::optional<std::uint64_t> FreeSpans::take(std::uint64_t count, std::uint64_t limit) {
  const auto it = find_fit(count, limit);
  if (it == by_first_.end()) return std::nullopt;
  const Run run{it->first, it->second};
  erase(it);
  if (run.count > count) insert({run.first + count, run.count - count});
  count_ -= count;
  return run.first;
}

}  // namespace truss::bolt
