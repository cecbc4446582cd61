#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "truss/common/clock.h"

/// The report of who loads one member. Its names and prefixes are bytes that clients chose: they
/// may be invalid UTF-8 or contain control characters, so escape them for every kind of output.
namespace truss::api {

/// What a client, or the requests for a prefix, used during a period. A stream counts while it is
/// open, message by message.
struct Usage {
  std::uint64_t reads = 0;           ///< ranges and transactions that cannot write
  std::uint64_t writes = 0;          ///< puts, deletions and other transactions
  std::uint64_t watch_requests = 0;  ///< messages received on watch streams
  std::uint64_t lease_requests = 0;  ///< grants, renewals, revocations and lookups
  std::uint64_t other_requests = 0;
  std::uint64_t failed = 0;     ///< requests of any kind that ended with an error
  std::uint64_t bytes_in = 0;   ///< of protobuf messages, without gRPC framing, TLS or JSON
  std::uint64_t bytes_out = 0;  ///< of protobuf messages, without gRPC framing, TLS or JSON
  std::uint64_t keys_scanned = 0;
  std::uint64_t watches = 0;  ///< watches created
  std::uint64_t events = 0;   ///< watch events sent
  std::uint64_t leases = 0;   ///< leases granted
  /// Connections opened, each counted with its first request. Always 0 for a prefix.
  std::uint64_t connections = 0;
  /// Watches that are open at the time of the report. Always 0 for a prefix and for a MinuteUsage.
  std::uint64_t open_watches = 0;
  /// The sum of the times from request to response of unary calls, including `throttled`.
  Duration server_time{0};
  Duration throttled{0};  ///< the time that requests waited for admission
  /// The measured time that threads spent on reading, applying writes, replaying watches, scanning
  /// the database and hashing passwords. It excludes waiting in queues, for peers and for the WAL.
  Duration work{0};

  std::uint64_t requests() const {
    return reads + writes + watch_requests + lease_requests + other_requests;
  }

  /// Returns the cost in nanoseconds, by which clients are ranked: the measured work, plus an
  /// estimate for the network and the WAL, which handle many requests at once. Not every scan of
  /// keys is timed, so their number gives a lower bound for the work.
  std::uint64_t load() const {
    return std::max(static_cast<std::uint64_t>(work.count()), 200 * keys_scanned) +
           10'000 * (requests() + writes + leases + watches) + 20 * bytes_in + 2 * bytes_out +
           500 * events + 1'000 * open_watches + 500'000 * connections;
  }

  Usage& operator+=(const Usage& other) {
    reads += other.reads;
    writes += other.writes;
    watch_requests += other.watch_requests;
    lease_requests += other.lease_requests;
    other_requests += other.other_requests;
    failed += other.failed;
    bytes_in += other.bytes_in;
    bytes_out += other.bytes_out;
    keys_scanned += other.keys_scanned;
    watches += other.watches;
    events += other.events;
    leases += other.leases;
    connections += other.connections;
    open_watches += other.open_watches;
    server_time += other.server_time;
    throttled += other.throttled;
    work += other.work;
    return *this;
  }
};

/// One client. Connections that agree in all four names are one client. A name is empty if it is
/// unknown, and long names are truncated.
struct ClientUsage {
  std::string user;
  std::string certificate;  ///< the common name of the verified client certificate
  std::string address;      ///< without the port: `10.0.0.7`, `[::1]`, or `@` for a Unix socket
  std::string user_agent;
  Usage usage;
};

/// The requests and events whose first key has one prefix, such as `/registry/pods/`.
struct PrefixUsage {
  std::string prefix;
  Usage usage;
};

/// The most clients that a UsageWindow lists. It has every prefix that the meter has kept.
inline constexpr std::size_t kTopUsageEntries = 20;

/// The heaviest clients and prefixes of a period that ends now. When there are hundreds of them,
/// the figures of light entries are lower bounds.
struct UsageWindow {
  /// The length of the period, by which to divide for rates. It is shorter after a start.
  Duration span{0};
  Usage total;                        ///< exact, and including the clients that are not listed
  std::vector<ClientUsage> clients;   ///< by descending Usage::load()
  std::vector<PrefixUsage> prefixes;  ///< by descending Usage::load()
};

/// The member's traffic during one minute, and the latency of its unary requests. The latencies are
/// 0 if there was no such request. The percentiles are at most 25% too high.
struct MinuteUsage {
  WallTime start;
  Duration span{0};  ///< one minute, or less for the current minute
  Usage total;
  Duration latency_p50{0};
  Duration latency_p99{0};
};

struct UsageReport {
  UsageWindow last_minute;  ///< the last 60 to 70 seconds
  UsageWindow last_hour;    ///< the last 60 to 61 minutes
  /// Every minute of `last_hour`, including idle ones, from the oldest to the current one.
  std::vector<MinuteUsage> minutes;
  /// The last 10 to 20 seconds, in which the rate of a client that has just begun already shows.
  UsageWindow last_seconds;
};

}  // namespace truss::api
