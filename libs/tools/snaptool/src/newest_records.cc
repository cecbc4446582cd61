// A radix sort of records by key. Each round copies a few bytes of each key into its entry, sorts
// the entries by that digit, and continues with the groups that share a digit. A comparison thus
// never waits for a page of the file, and its result cannot change during a sort.
#include "newest_records.h"

#include <algorithm>
#include <functional>

#include "truss/bolt/page.h"
#include "truss/common/check.h"
#include "truss/common/coding.h"

namespace truss::snaptool {
namespace {

constexpr std::size_t kDigitBytes = 7;
constexpr std::ptrdiff_t kPrefetchDistance = 12;  // entries

/// Returns the first bytes of `rest`, followed by its length, which is capped at one byte more than
/// a digit holds. Digits are therefore ordered like the keys.
std::uint64_t digit_of(ByteView rest) {
  constexpr std::uint64_t kLengthMask = 0xff;
  if (rest.size() > kDigitBytes) return (load_be64(rest.data()) & ~kLengthMask) | (kDigitBytes + 1);
  char padded[kDigitBytes + 1] = {};
  rest.copy(padded, rest.size());
  return load_be64(padded) | rest.size();
}

bool is_last_digit(std::uint64_t digit) { return static_cast<std::uint8_t>(digit) <= kDigitBytes; }

}  // namespace

ByteView NewestRecords::Entry::revision() const {
  const std::size_t bytes = tombstone ? schema::kTombstoneKeyBytes : schema::kRevisionKeyBytes;
  return {value - bytes, bytes};
}

void NewestRecords::add(const Record& record, ByteView key, bool replaces) {
  TRUSS_CHECK(record.key.data() + record.key.size() == record.value.data());
  const std::ptrdiff_t key_offset = key.empty() ? 0 : key.data() - record.value.data();
  const Entry entry{.value = record.value.data(),
                    .digit = replaces ? std::hash<ByteView>()(key) : 0,
                    .value_size = static_cast<std::uint32_t>(record.value.size()),
                    .key_offset = static_cast<std::uint32_t>(key_offset),
                    .key_size = static_cast<std::uint32_t>(key.size()),
                    .tombstone = record.tombstone};
  if (replaces && overwrite_recent(entry)) return;
  entries_.push_back(entry);
  if (replaces && ++replaced_ >= std::max(batch_, entries_.size() / 2)) sort();
}

/// Spares the sort the versions of keys that change often. If it returns false, the caller appends
/// the entry.
bool NewestRecords::overwrite_recent(const Entry& entry) {
  std::size_t& position = recent_[entry.digit % recent_.size()];
  const bool found = position < entries_.size() && entries_[position].digit == entry.digit &&
                     entries_[position].key() == entry.key();
  if (found) {
    entries_[position] = entry;
  } else {
    position = entries_.size();
  }
  return found;
}

/// Returns how many further bytes all keys of a group share. The search is limited, because a
/// single key at the end of the group can make it useless.
std::size_t NewestRecords::shared_bytes(const Group& group) {
  constexpr std::size_t kMaxBytes = 512;
  ByteView shared = group.begin->key().substr(group.depth, kMaxBytes);
  for (const Entry* entry = group.begin + 1; entry != group.end && !shared.empty(); ++entry) {
    if (group.end - entry > kPrefetchDistance)
      bolt::prefetch_line(entry[kPrefetchDistance].key().data() + group.depth);
    const ByteView rest = entry->key().substr(group.depth);
    if (!rest.starts_with(shared))
      shared = {shared.begin(), std::ranges::mismatch(shared, rest).in1};
  }
  return shared.size();
}

/// Sorts a group by its next digit, and pushes the groups of entries that still tie.
void NewestRecords::split(const Group& group, std::vector<Group>& pending) {
  const std::size_t depth = group.depth + shared_bytes(group);
  for (Entry* entry = group.begin; entry != group.end; ++entry) {
    if (group.end - entry > kPrefetchDistance)
      bolt::prefetch_line(entry[kPrefetchDistance].key().data() + depth);
    entry->digit = digit_of(entry->key().substr(depth));
  }
  const auto by_digit = [](const Entry& a, const Entry& b) { return a.digit < b.digit; };
  if (!std::is_sorted(group.begin, group.end, by_digit))
    std::sort(group.begin, group.end, by_digit);
  for (Entry* end = group.end; end != group.begin;) {
    Entry* begin = end - 1;
    while (begin != group.begin && begin[-1].digit == begin->digit) --begin;
    if (end - begin > 1)
      pending.push_back({begin, end, depth + kDigitBytes, is_last_digit(begin->digit)});
    end = begin;
  }
}

void NewestRecords::sort() {
  replaced_ = 0;
  if (entries_.empty()) return;
  const auto by_revision = [](const Entry& a, const Entry& b) {
    return a.revision() < b.revision();
  };
  std::vector<Group> pending{{entries_.data(), entries_.data() + entries_.size(), 0, false}};
  while (!pending.empty()) {
    const Group group = pending.back();
    pending.pop_back();
    if (!group.same_key) {
      split(group, pending);
      continue;
    }
    std::iter_swap(group.begin, std::max_element(group.begin, group.end, by_revision));
    std::for_each(group.begin + 1, group.end, [](Entry& replaced) { replaced.value = nullptr; });
  }
  std::erase_if(entries_, [](const Entry& e) { return e.value == nullptr || e.tombstone; });
}

Result<Record> NewestRecords::at(std::size_t position) const {
  // Each record is in another memory page. In a batch, the CPU translates their addresses together.
  constexpr std::size_t kBatch = 32, kPrefetchBytes = 256;
  if (position % kBatch == 0) {
    const std::size_t end = std::min(position + kBatch, entries_.size());
    for (std::size_t offset = 0; offset < kPrefetchBytes; offset += 64) {
      for (std::size_t i = position; i < end; ++i)
        bolt::prefetch_line(entries_[i].revision().data() + offset);
    }
  }
  const Entry& entry = entries_[position];
  TRUSS_ASSIGN(const auto decoded, schema::decode_revision(entry.revision()));
  return Record{decoded.revision, false, entry.revision(), {entry.value, entry.value_size}};
}

}  // namespace truss::snaptool
