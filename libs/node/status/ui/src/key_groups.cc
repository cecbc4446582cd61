// key_groups() lists the top-level prefixes, and then repeatedly replaces a prefix that holds
// nearly everything with the prefixes below it. It never scans the keys: groups_below() reads one
// key of a group, counts the group in the index, and skips to its end.

#include "key_groups.h"

#include <algorithm>
#include <span>
#include <string>

#include "truss/common/prefix_end.h"

namespace truss::ui {
namespace {

constexpr std::size_t kMaxGroups = 64;    // groups examined per level
constexpr std::size_t kShown = 8;         // groups in the result, including the one for the rest
constexpr std::int64_t kSampledKeys = 8;  // keys sampled to estimate a group's size
constexpr int kMaxDepth = 6;
constexpr double kNearlyAll = 0.9;  // the share of keys or bytes at which a group is split
constexpr std::string_view kSeparators = "/:.";

Result<mvcc::RangeResult> range(mvcc::Store& store, const std::string& from, const std::string& end,
                                std::int64_t limit, bool count_only, bool keys_only) {
  mvcc::RangeRequest request;
  request.key = from.empty() ? ByteView("\0", 1) : ByteView(from);
  request.range_end = end;
  request.limit = limit;
  request.count_only = count_only;
  request.keys_only = keys_only;
  return store.range(request);
}

/// Returns the prefix of the group that `key` belongs to, below a parent prefix of `parent` bytes.
std::string group_of(std::string_view key, std::size_t parent) {
  const std::size_t from = std::min(key.size(), key.substr(parent, 1) == "/" ? parent + 1 : parent);
  const auto at = key.find_first_of(kSeparators, from);
  return std::string(key.substr(0, at == std::string_view::npos ? key.size() : at + 1));
}

/// Whether the group's prefix ends with a separator, as opposed to being a complete key.
bool ends_with_separator(const KeyGroup& group) {
  return group.prefix.find_last_of(kSeparators) == group.prefix.size() - 1;
}

std::vector<KeyGroup> groups_below(mvcc::Store& store, const std::string& parent) {
  std::vector<KeyGroup> out;
  const std::string end = prefix_end(parent);
  std::string from = parent;
  while (out.size() < kMaxGroups) {
    const auto first = range(store, from, end, 1, false, true);
    if (!first || first->kvs.empty()) break;
    KeyGroup group{group_of(first->kvs.front()->key, parent.size())};
    from = prefix_end(group.prefix);
    const auto counted = range(store, group.prefix, from, 0, true, false);
    if (!counted) break;
    group.keys = static_cast<std::uint64_t>(counted->count);
    out.push_back(std::move(group));
    if (from == kOpenRangeEnd) break;
  }
  return out;
}

void estimate_size(mvcc::Store& store, KeyGroup& group) {
  const auto some =
      range(store, group.prefix, prefix_end(group.prefix), kSampledKeys, false, false);
  if (!some || some->kvs.empty()) return;
  std::uint64_t bytes = 0;
  for (const auto& kv : some->kvs) bytes += kv->key.size() + kv->value.size();
  group.bytes = bytes / some->kvs.size() * group.keys;
}

KeyGroup sum_of(std::span<const KeyGroup> groups) {
  KeyGroup sum;
  for (const KeyGroup& group : groups) {
    sum.keys += group.keys;
    sum.bytes += group.bytes;
  }
  return sum;
}

void sort_by_size(std::vector<KeyGroup>& groups) {
  std::stable_sort(groups.begin(), groups.end(),
                   [](const auto& a, const auto& b) { return a.bytes > b.bytes; });
}

/// Replaces a group that holds nearly all keys or bytes with its subgroups, which are more
/// informative. Returns false if no group can be split.
bool split_largest(mvcc::Store& store, std::vector<KeyGroup>& groups) {
  const KeyGroup all = sum_of(groups);
  for (auto group = groups.begin(); group != groups.end(); ++group) {
    if (static_cast<double>(group->keys) < kNearlyAll * static_cast<double>(all.keys) &&
        static_cast<double>(group->bytes) < kNearlyAll * static_cast<double>(all.bytes))
      continue;
    auto parts = groups_below(store, group->prefix);
    // Do not split into too many subgroups, or into individual keys.
    if (parts.size() >= kMaxGroups || std::none_of(parts.begin(), parts.end(), ends_with_separator))
      continue;
    for (KeyGroup& part : parts) estimate_size(store, part);
    groups.erase(group);
    groups.insert(groups.end(), parts.begin(), parts.end());
    return true;
  }
  return false;
}

}  // namespace

std::vector<KeyGroup> key_groups(mvcc::Store& store) {
  std::vector<KeyGroup> groups = groups_below(store, "");
  // With this many groups, the keys have no useful common prefixes, so they form a single group.
  if (groups.size() >= kMaxGroups) groups = {{"", store.live_keys()}};
  for (KeyGroup& group : groups) estimate_size(store, group);
  for (int depth = 1; depth < kMaxDepth && split_largest(store, groups); ++depth) {
  }
  sort_by_size(groups);
  if (groups.size() <= kShown) return groups;
  groups[kShown - 1] = sum_of(std::span<const KeyGroup>(groups).subspan(kShown - 1));
  groups.resize(kShown);
  sort_by_size(groups);
  return groups;
}

}  // namespace truss::ui
