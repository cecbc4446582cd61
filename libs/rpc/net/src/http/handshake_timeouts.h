#pragma once

#include <algorithm>
#include <chrono>
#include <map>
#include <string>

#include "truss/common/clock.h"
#include "truss/net/http_client.h"

namespace truss::net {

/// Decides how long a client's TLS handshake may stay silent.
///
/// Silence does not show whether the server is slow or the connection is lost. Streams and polls
/// are retried by their callers, so they first assume a lost connection, and give up as early as
/// etcd does. After that has happened, all handshakes with the server get the long timeout for a
/// while, so that a slow server still makes progress.
///
/// Executor: the client's event loop.
class HandshakeTimeouts {
 public:
  static constexpr Duration kShort = std::chrono::seconds(5);
  static constexpr Duration kLong = std::chrono::seconds(10);
  static constexpr Duration kSlowPeriod = std::chrono::seconds(30);

  /// Returns the timeout for a new connection to `server`, whose first request has `times`.
  Duration timeout(const std::string& server, const HttpTimes& times, MonoTime now) const {
    const auto slow = slow_until_.find(server);
    const bool is_slow = slow != slow_until_.end() && now < slow->second;
    const bool is_poll = times.whole > Duration::zero() && times.whole <= kShort;
    const bool is_retried = is_poll || times.read > Duration::zero();
    return std::max(times.connect, is_retried && !is_slow ? kShort : kLong);
  }

  /// Records that a handshake that began at `start` has failed. Expired records are dropped.
  void record_failure(const std::string& server, MonoTime start, MonoTime now) {
    if (now - start < kShort) return;
    std::erase_if(slow_until_, [now](const auto& entry) { return entry.second <= now; });
    slow_until_[server] = now + kSlowPeriod;
  }

 private:
  std::map<std::string, MonoTime> slow_until_;
};

}  // namespace truss::net
