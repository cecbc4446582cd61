#pragma once

#include <absl/container/flat_hash_map.h>

#include <array>
#include <atomic>
#include <mutex>
#include <thread>
#include <vector>

#include "calls/rpc_profile.h"
#include "truss/api/usage.h"
#include "usage/latency_counts.h"
#include "usage/top_prefixes.h"
#include "usage/top_usage.h"
#include "usage/usage_names.h"

namespace truss::api {

/// Returns the usage of one request of this kind and size.
Usage usage_of_request(RequestKind kind, std::uint64_t bytes_in);

/// Counts usage by client and by prefix for the last minute and hour, in less than 16 MiB.
///
/// Each thread counts the current ten seconds in a shard of its own. The next request after that,
/// or a report, moves the shard to the history, so an idle member needs no timer. Thread: any.
class UsageMeter {
 public:
  explicit UsageMeter(const Clock& clock);

  /// Counts `usage` for the client and, unless `key` is empty, for the key's prefix. If
  /// `is_unary`, its server time is also a sample of the latency.
  void add(MonoTime now, const UsageClient& client, ByteView key, const Usage& usage,
           bool is_unary);
  /// Changes the number of the client's open watches, which must not become negative.
  void add_open_watches(const UsageClient& client, std::int64_t change);

  UsageReport report();

 private:
  /// The usage of ten seconds, or of a longer time.
  struct Period {
    explicit Period(std::size_t capacity) : clients(capacity), prefixes(capacity) {}
    void restart(std::int64_t new_number);
    void merge(const Period& other);

    std::int64_t number = 0;  ///< counts periods of this length since the start
    Usage total;
    LatencyCounts latency;
    TopUsage clients;
    TopPrefixes prefixes;
  };
  static constexpr std::size_t kShardCapacity = 256;
  struct alignas(64) Shard {
    std::mutex mutex;
    Period period{kShardCapacity};
  };
  struct OpenWatches {
    std::string client;
    std::int64_t count = 0;
  };
  static constexpr std::size_t kShards = 16;

  Shard& own_shard();
  /// Adds a shard's period to both rings, and empties it. It continues as slot `next_slot`, or as
  /// the same slot if that is later.
  void archive(Period& period, std::int64_t next_slot);
  /// Sums the newest `count` periods of `ring`, each of which has this `length`.
  UsageWindow window(const std::vector<Period>& ring, std::size_t count, Duration length,
                     Duration uptime) const;
  std::vector<MinuteUsage> minutes(Duration uptime) const;

  const Clock& clock_;
  const MonoTime start_;
  std::array<std::atomic<std::thread::id>, kShards> owners_{};
  std::vector<Shard> shards_{kShards};

  std::mutex history_mutex_;     // guards the rings; taken after the mutex of a shard
  std::vector<Period> slots_;    // a ring of ten-second periods
  std::vector<Period> minutes_;  // a ring of minutes

  mutable std::mutex watches_mutex_;                              // taken last
  absl::flat_hash_map<std::uint64_t, OpenWatches> open_watches_;  // bounded by the open streams
};

}  // namespace truss::api
