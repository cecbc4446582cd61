// Time is divided into numbered periods since the start: slots of ten seconds, and minutes. Each
// thread counts the current slot in a shard. When the slot has ended, or for a report, archive()
// merges the shard into two rings: `slots_` for the last minute and `minutes_` for the last hour.

#include "usage/usage_meter.h"

namespace truss::api {
namespace {

constexpr Duration kUsageSlot = std::chrono::seconds(10);
constexpr Duration kUsageMinute = std::chrono::minutes(1);
/// Each ring has the complete periods of its window, and the current one.
constexpr std::size_t kUsageSlots = 7;
constexpr std::size_t kUsageMinutes = 61;
/// The number of clients, and of prefixes, that a slot, a minute and a report keep.
constexpr std::size_t kSlotCapacity = 256;
constexpr std::size_t kMinuteCapacity = 96;
constexpr std::size_t kReportCapacity = 1024;

/// Returns the number of the oldest period that a ring of `size` periods covers.
std::int64_t oldest_period(std::int64_t current, std::size_t size) {
  return std::max<std::int64_t>(0, current + 1 - static_cast<std::int64_t>(size));
}

}  // namespace

Usage usage_of_request(RequestKind kind, std::uint64_t bytes_in) {
  return {.reads = kind == RequestKind::kRead,
          .writes = kind == RequestKind::kWrite,
          .watch_requests = kind == RequestKind::kWatch,
          .lease_requests = kind == RequestKind::kLease,
          .other_requests = kind == RequestKind::kOther,
          .bytes_in = bytes_in};
}

void UsageMeter::Period::restart(std::int64_t new_number) {
  number = new_number;
  total = {};
  latency = {};
  clients.clear();
  prefixes.clear();
}

void UsageMeter::Period::merge(const Period& other) {
  total += other.total;
  latency.merge(other.latency);
  clients.merge(other.clients);
  prefixes.merge(other.prefixes);
}

UsageMeter::UsageMeter(const Clock& clock)
    : clock_(clock),
      start_(clock.now()),
      slots_(kUsageSlots, Period(kSlotCapacity)),
      minutes_(kUsageMinutes, Period(kMinuteCapacity)) {}

/// The first threads that count each claim a shard. Further threads share those shards.
UsageMeter::Shard& UsageMeter::own_shard() {
  const std::thread::id self = std::this_thread::get_id();
  for (std::size_t i = 0; i < kShards; ++i) {
    std::thread::id owner = owners_[i].load(std::memory_order_relaxed);
    if (owner == self) return shards_[i];
    if (owner == std::thread::id() && owners_[i].compare_exchange_strong(owner, self)) {
      return shards_[i];
    }
  }
  return shards_[std::hash<std::thread::id>()(self) % kShards];
}

void UsageMeter::add(MonoTime now, const UsageClient& client, ByteView key, const Usage& usage,
                     bool is_unary) {
  const std::int64_t slot = (now - start_) / kUsageSlot;
  Shard& shard = own_shard();
  const std::lock_guard lock(shard.mutex);
  Period& period = shard.period;
  if (slot > period.number) archive(period, slot);
  period.total += usage;
  if (is_unary) period.latency.add(usage.server_time);
  period.clients.add(client.hash(), usage, [&client](std::string& name) { client.encode(name); });
  if (key.empty()) return;
  Usage for_prefix = usage;
  for_prefix.connections = 0;
  period.prefixes.add(usage_prefix(key), for_prefix);
}

void UsageMeter::archive(Period& period, std::int64_t next_slot) {
  const auto add_to = [&period](std::vector<Period>& ring, std::int64_t number) {
    Period& place = ring[static_cast<std::size_t>(number) % ring.size()];
    if (place.number < number) place.restart(number);
    if (place.number == number) place.merge(period);
  };
  const std::lock_guard lock(history_mutex_);
  add_to(slots_, period.number);
  add_to(minutes_, period.number / (kUsageMinute / kUsageSlot));
  period.restart(std::max(period.number, next_slot));
}

void UsageMeter::add_open_watches(const UsageClient& client, std::int64_t change) {
  const std::lock_guard lock(watches_mutex_);
  OpenWatches& watches = open_watches_[client.hash()];
  if (watches.count == 0) client.encode(watches.client);
  watches.count += change;
  if (watches.count == 0) open_watches_.erase(client.hash());
}

UsageReport UsageMeter::report() {
  for (Shard& shard : shards_) {
    const std::lock_guard lock(shard.mutex);
    archive(shard.period, 0);
  }
  const std::lock_guard lock(history_mutex_);
  const Duration uptime = clock_.now() - start_;
  return {window(slots_, kUsageSlots, kUsageSlot, uptime),
          window(minutes_, kUsageMinutes, kUsageMinute, uptime), minutes(uptime),
          window(slots_, 2, kUsageSlot, uptime)};
}

UsageWindow UsageMeter::window(const std::vector<Period>& ring, std::size_t count, Duration length,
                               Duration uptime) const {
  const std::int64_t oldest = oldest_period(uptime / length, count);
  Period sum(kReportCapacity);
  for (const Period& period : ring) {
    if (period.number >= oldest) sum.merge(period);
  }
  {
    const std::lock_guard lock(watches_mutex_);
    for (const auto& entry : open_watches_) {
      const Usage open{.open_watches = static_cast<std::uint64_t>(entry.second.count)};
      sum.total += open;
      sum.clients.add(entry.first, open, [&](std::string& name) { name = entry.second.client; });
    }
  }
  UsageWindow out;
  out.span = std::max<Duration>(uptime - oldest * length, std::chrono::milliseconds(1));
  out.total = sum.total;
  for (const TopUsage::Entry* entry : sum.clients.heaviest(kTopUsageEntries)) {
    out.clients.push_back(UsageClient::decode(entry->name, entry->usage));
  }
  out.prefixes = sum.prefixes.all();
  return out;
}

std::vector<MinuteUsage> UsageMeter::minutes(Duration uptime) const {
  const WallTime started = clock_.wall() - uptime;
  const std::int64_t current = uptime / kUsageMinute;
  std::vector<MinuteUsage> out;
  for (std::int64_t number = oldest_period(current, minutes_.size()); number <= current; ++number) {
    MinuteUsage& minute = out.emplace_back();
    minute.start = started + number * kUsageMinute;
    minute.span = std::clamp<Duration>(uptime - number * kUsageMinute, std::chrono::milliseconds(1),
                                       kUsageMinute);
    const Period& period = minutes_[static_cast<std::size_t>(number) % minutes_.size()];
    if (period.number != number) continue;
    minute.total = period.total;
    minute.latency_p50 = period.latency.percentile(50);
    minute.latency_p99 = period.latency.percentile(99);
  }
  return out;
}

}  // namespace truss::api
