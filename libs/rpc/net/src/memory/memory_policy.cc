#include "truss/net/memory_policy.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <bit>
#include <tuple>

namespace truss::net {
namespace {

/// This stands for a missing hard limit, and is small enough to be multiplied.
constexpr std::uint64_t kNoHardLimit = std::uint64_t{1} << 56;
constexpr std::uint64_t kFixedReserve = 24 << 20;

/// The free memory is divided as if this many streams were stalled.
constexpr std::uint64_t kStreamsBelowHalf = 16;
constexpr std::uint64_t kStreamsAboveHalf = 256;
constexpr std::uint64_t kMinStreamAllowance = 4 << 10;

/// A connection may always have two streams open.
constexpr std::uint64_t kMinHolding = 24 << 10;
/// A call may be a write, which the raft log, the WAL and the database copy.
constexpr std::uint64_t kCopiesOfCall = 4;

/// A demand that has waited this long may exceed a soft limit. etcdctl gives up after 5 seconds.
constexpr Duration kExceedSoftLimitAfter = std::chrono::seconds(1);
/// A demand waits at most this long for memory that may never be freed.
constexpr Duration kLongestUncertainWait = std::chrono::seconds(60);
/// A client has stalled after this long without progress. It gets the longer time if it would lose
/// a message, unless the reserve is in use.
constexpr Duration kStalledAfter = std::chrono::seconds(2);
constexpr Duration kLosesMessageAfter = std::chrono::seconds(10);

std::uint64_t minus_or_zero(std::uint64_t a, std::uint64_t b) { return a > b ? a - b : 0; }

/// The reserve is for small requests, peers, and the copies that the WAL and the database make of
/// accepted writes. These shrink less than the limit does.
std::uint64_t reserve_of(std::uint64_t limit) {
  return std::max(limit / 16, std::min(limit / 6, kFixedReserve));
}

/// The rest has room for the reserve, for the shares, and for the raft log to grow.
std::uint64_t nearly_all_of(std::uint64_t limit) {
  return limit - std::max(2 * reserve_of(limit), limit / 4);
}

/// The manual advises a limit of 1.3 times the need plus kFixedReserve. This allows 5% more.
std::uint64_t held_of(std::uint64_t limit) {
  return std::max(limit / 2, minus_or_zero(limit, kFixedReserve) / 16 * 13);
}

std::uint64_t share_of(std::uint64_t limit) {
  return (limit - reserve_of(limit) - nearly_all_of(limit)) / kPurposes;
}

}  // namespace

MemoryThresholds::MemoryThresholds(std::uint64_t limit, std::uint64_t hard_limit)
    : half(limit / 2),
      nearly_full(nearly_all_of(limit)),
      usable(limit - reserve_of(limit)),
      enforced(hard_limit == 0 ? kNoHardLimit : nearly_all_of(hard_limit)),
      held(hard_limit == 0 ? kNoHardLimit : held_of(hard_limit)),
      full(hard_limit == 0 ? kNoHardLimit : hard_limit - reserve_of(hard_limit)),
      critical(full + reserve_of(hard_limit) / 2),
      hard(full + reserve_of(hard_limit)),
      share(share_of(limit)),
      bursts(limit / 4),
      least_for_clients(std::min(share_of(hard_limit), reserve_of(hard_limit) / 2)) {}

std::size_t stream_allowance(const MemoryThresholds& at, std::uint64_t used) {
  const std::uint64_t streams = used > at.half ? kStreamsAboveHalf : kStreamsBelowHalf;
  // A soft limit can be exceeded for good, so it must leave streams a useful allowance.
  const std::uint64_t least = std::clamp<std::uint64_t>(minus_or_zero(at.full, used) / streams,
                                                        kMinStreamAllowance, kSmallMessageBytes);
  return std::bit_floor(std::max(minus_or_zero(at.usable, used) / streams, least));
}

/// Waiting lists hold the memory use at up to one share above `nearly_full`. That must not reduce
/// the allowance.
std::size_t burst_allowance(const MemoryThresholds& at, std::uint64_t used) {
  return used <= at.nearly_full + at.share ? at.bursts : at.share;
}

std::size_t read_allowance(const MemoryThresholds& at, std::uint64_t used) {
  return used > at.half ? 2 * at.share : at.usable - used;
}

std::uint64_t receive_buffer_pool(const MemoryThresholds& at, std::uint64_t beyond_limit) {
  return std::max(at.hard / 16, beyond_limit / 2);
}

Admission admit(const MemoryThresholds& at, std::uint64_t used, const Granted& granted,
                const MemoryDemand& demand) {
  const bool is_write = demand.purpose == Purpose::kWrite;
  const std::uint64_t total = used + demand.bytes;
  if (used <= at.half && total <= at.full) return Admission::kInTurn;
  if (demand.is_next) {
    const bool is_overdue = demand.waited >= kExceedSoftLimitAfter;
    if (total <= (is_overdue ? at.enforced : at.nearly_full)) return Admission::kInTurn;
    const std::uint64_t most = demand.purpose == Purpose::kEvent ? at.critical : at.full;
    if (granted.in_turn <= at.share && total <= most) return Admission::kInTurn;
    // A stream cannot be rejected, and a waiting write holds its request. They go one at a time.
    const bool may_use_reserve = demand.is_stream() || (is_write && total <= at.critical);
    if (granted.in_turn == 0 && may_use_reserve) return Admission::kInTurn;
  }
  // A small write may be what frees memory, so it waits only for other writes.
  const bool is_small = is_write && demand.bytes <= kCopiesOfWrite * kSmallMessageBytes;
  if (is_small && granted.passed <= at.share / 2) return Admission::kPass;
  // A message that passes leaves as much as it takes, so there is room for a smaller one.
  const bool passes = granted.passed + 2 * demand.bytes <= at.share && total <= at.critical;
  return passes && demand.may_pass ? Admission::kPass : Admission::kWait;
}

bool may_fit_later(const MemoryThresholds& at, const MemoryOutlook& outlook,
                   const MemoryDemand& demand) {
  const auto fits_beside = [&](std::uint64_t used) {
    return admit(at, used, {}, {demand.purpose, demand.bytes}) != Admission::kWait;
  };
  if (fits_beside(minus_or_zero(outlook.used, outlook.granted))) return true;
  return outlook.is_draining && fits_beside(outlook.lasting) &&
         demand.waited < kLongestUncertainWait;
}

bool may_hold(const MemoryThresholds& at, const Holdings& h) {
  if (h.own <= kMinHolding || h.all <= at.least_for_clients) return true;
  if (h.used <= std::min(at.held + h.granted, at.full)) return true;
  // Holders of similar size leave at least as much as they take, so smaller ones still find room.
  if (h.are_calls) return h.used + kCopiesOfCall * h.similar <= at.hard;
  return h.used + h.similar <= std::min(at.full + h.granted, at.critical);
}

bool must_delay_input(const MemoryThresholds& at, std::uint64_t used, std::uint64_t calls) {
  return calls > at.least_for_clients / 4 && used + kCopiesOfCall * calls > at.full;
}

std::uint64_t shortage(const MemoryThresholds& at, const Holdings& largest, std::uint64_t wanted,
                       std::uint64_t backlogs) {
  const bool is_full = largest.used > at.full || !may_hold(at, largest);
  // If the data itself fills the memory, dropping a few backlogs gains nothing.
  const bool is_needed = wanted > 0 || (is_full && backlogs > at.share);
  return is_needed ? minus_or_zero(largest.used + wanted, at.enforced) : 0;
}

/// Under a small limit, `held` is below `enforced`. In between, calls are rejected although
/// shortage() is 0.
std::uint64_t shortage_for_calls(const MemoryThresholds& at, const Holdings& calls,
                                 std::uint64_t uploads) {
  if (uploads <= at.share || !must_delay_input(at, calls.used, calls.all)) return 0;
  return minus_or_zero(calls.used + at.share, at.held + calls.granted);
}

std::vector<std::size_t> choose_backlogs(const MemoryThresholds& at, std::uint64_t used,
                                         std::span<const Backlog> backlogs, std::uint64_t bytes) {
  absl::flat_hash_map<const void*, std::uint64_t> sharers;
  for (const Backlog& backlog : backlogs) ++sharers[backlog.buffer];
  std::vector<std::tuple<bool, std::uint64_t, std::size_t>> candidates;
  for (std::size_t i = 0; i < backlogs.size(); ++i) {
    const Backlog& one = backlogs[i];
    const std::uint64_t own = one.bytes / (one.buffer == nullptr ? 1 : sharers.at(one.buffer));
    const bool yields_early = one.is_resumable || used > at.full;
    const bool has_stalled = one.idle >= (yields_early ? kStalledAfter : kLosesMessageAfter);
    if (has_stalled || (!one.is_resumable && own > at.share))
      candidates.emplace_back(has_stalled, own, i);
  }
  std::ranges::sort(candidates, std::greater());
  std::vector<std::size_t> chosen;
  std::uint64_t freed = 0;
  for (const auto& [has_stalled, own, index] : candidates) {
    // A large response that is still being read gives way only to keep the process alive.
    if (freed >= (has_stalled ? bytes : minus_or_zero(used, at.critical))) break;
    chosen.push_back(index);
    freed += own;
  }
  return chosen;
}

}  // namespace truss::net
