#include "truss/net/memory_policy.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <bit>
#include <tuple>

#include "memory/peak_bytes.h"

namespace truss::net {
namespace {

constexpr std::uint64_t kMinStreamAllowance = 4 << 10;
/// A connection may always have two streams open.
constexpr std::uint64_t kMinHolding = 24 << 10;
/// A demand that has waited this long may exceed a soft limit. etcdctl gives up after 5 seconds.
constexpr Duration kExceedSoftLimitAfter = std::chrono::seconds(1);
/// A client has stalled after this long without progress. It gets the longer time if it would lose
/// a response to a client that needs about as much, and has not waited that long yet.
constexpr Duration kStalledAfter = std::chrono::seconds(2);
constexpr Duration kStalledAmongEqualsAfter = std::chrono::seconds(10);

std::uint64_t minus_or_zero(std::uint64_t a, std::uint64_t b) { return a > b ? a - b : 0; }

std::uint64_t allowance_below(std::uint64_t limit, std::uint64_t used) {
  return minus_or_zero(limit - memory_reserve(limit), used) / (used > limit / 2 ? 256 : 16);
}

}  // namespace

std::size_t stream_allowance(const MemoryUse& use) {
  // A soft limit can be exceeded for good, so it must leave streams a useful allowance.
  std::uint64_t least = kSmallMessageBytes;
  if (use.hard_limit != 0) least = std::min(least, allowance_below(use.hard_limit, use.used));
  return std::bit_floor(
      std::max({allowance_below(use.limit, use.used), least, kMinStreamAllowance}));
}

Priority priority_of(const MemoryUse& use, const MemoryDemand& demand) {
  const std::uint64_t total = use.used + peak_bytes(demand);
  const std::uint64_t most = use.limit / (use.fits(total) ? 16 : 64);
  if (demand.purpose == Purpose::kNewStream || demand.held + demand.bytes > most ||
      use.is_critical(total))
    return Priority::kBulk;
  // Many clients that do not read must not fill the memory that is kept for writes.
  // Streams that have yet to show that they read get only half of it.
  const std::uint64_t room = use.limit / (demand.purpose == Purpose::kLiveStream ? 32 : 16);
  const bool has_room = demand.purpose <= Purpose::kWrite || use.light + demand.bytes <= room;
  return has_room ? Priority::kLight : Priority::kBulk;
}

bool may_grant(const MemoryUse& use, const MemoryDemand& demand) {
  // A small write waits only for the earlier ones of its own connection.
  if (demand.purpose == Purpose::kSmallWrite && demand.held <= use.limit / 64) return true;
  const std::uint64_t total = use.used + peak_bytes(demand);
  if (priority_of(use, demand) == Priority::kLight) return true;
  if (!use.is_short() && use.fits(total)) return true;
  if (!demand.is_next) return false;
  // A stream is never rejected for one message. If the memory is full, streams send in turns.
  if (!use.fits(total)) return demand.is_stream() && use.bulk == 0;
  if (total <= use.limit / 4 * 3) return true;
  // Other grants are not what fills the memory, so waiting for them would not help.
  if (use.bulk == 0) return true;
  const bool has_margin = use.hard_limit == 0 || total <= use.hard_limit / 8 * 7;
  if (has_margin && use.bulk + demand.bytes <= use.limit / 8) return true;
  return demand.waited >= kExceedSoftLimitAfter &&
         (use.hard_limit == 0 || total <= use.hard_limit / 4 * 3);
}

bool may_hold(const Holdings& h) {
  if (h.limit == 0 || h.client <= kMinHolding || h.others + h.all <= h.limit / 2) return true;
  // Clients may fill only a part of the room. The rest is for responses, events and the raft log.
  const std::uint64_t free = minus_or_zero(h.limit, h.others);
  const std::uint64_t room = std::max(free - std::min(free / 4, h.limit / 8), h.limit / 8);
  const std::uint64_t left = minus_or_zero(room / 4 * 3, h.all);
  if (!h.on_largest_host) return h.client <= 4 * left;
  // The largest host stops earlier, except for its small holders.
  return h.client <= std::max(4 * minus_or_zero(left, room / 8), left / 16);
}

bool must_slow_down(const MemoryUse& use, std::uint64_t client, bool is_call) {
  if (is_call && use.is_critical(use.used)) return client > use.hard_limit / 128;
  return !use.fits(use.used) && client > use.hard_limit / 16;
}

std::vector<std::size_t> choose_backlogs(std::span<const Backlog> backlogs,
                                         const Shortage& shortage) {
  if (shortage.bytes == 0) return {};
  absl::flat_hash_map<const void*, std::uint64_t> sharers;
  for (const Backlog& backlog : backlogs) ++sharers[backlog.buffer];
  const auto own_bytes = [&](const Backlog& backlog) {
    return backlog.bytes / (backlog.buffer == nullptr ? 1 : sharers.at(backlog.buffer));
  };
  absl::flat_hash_map<std::string, std::uint64_t> by_client;
  for (const Backlog& backlog : backlogs) by_client[backlog.address] += own_bytes(backlog);

  std::vector<std::tuple<bool, std::uint64_t, std::uint64_t, std::size_t>> candidates;
  for (std::size_t i = 0; i < backlogs.size(); ++i) {
    const Backlog& backlog = backlogs[i];
    const std::uint64_t held = by_client.at(backlog.address);
    const bool yields = backlog.is_resumable || shortage.waited >= kStalledAmongEqualsAfter ||
                        held >= 2 * shortage.wanted;
    const bool has_stalled = backlog.idle >= (yields ? kStalledAfter : kStalledAmongEqualsAfter);
    if (has_stalled || (shortage.is_urgent && held > shortage.wanted))
      candidates.emplace_back(has_stalled, held, own_bytes(backlog), i);
  }
  std::ranges::sort(candidates, std::greater());
  std::vector<std::size_t> chosen;
  std::uint64_t freed = 0;
  for (const auto& [has_stalled, held, bytes, index] : candidates) {
    if (freed >= shortage.bytes) break;
    chosen.push_back(index);
    freed += bytes;
  }
  return chosen;
}

}  // namespace truss::net
