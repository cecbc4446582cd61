#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "truss/common/clock.h"

namespace truss::net {

/// Decides when to acknowledge the ping with which grpc-go sizes its flow-control window.
///
/// grpc-go sends that ping whenever it receives data and no such ping is outstanding. A prompt
/// acknowledgment therefore costs both sides a wake-up and two packets for each response. The
/// measurement matters only if the window could fill up, so the acknowledgment waits until enough
/// data has been sent.
class BandwidthPing {
 public:
  /// Source: grpc-go, internal/transport/bdp_estimator.go.
  static constexpr std::uint64_t kOpaque = 0x02041010090e0707;
  /// This is three quarters of the initial window.
  static constexpr std::size_t kBytesPerAck = 48 << 10;
  static constexpr Duration kLongestDelay = std::chrono::seconds(1);

  /// Returns whether the acknowledgment of a ping that arrives at `now` should wait.
  bool hold(std::uint64_t opaque, MonoTime now) {
    if (opaque != kOpaque || deadline_) return false;
    deadline_ = now + kLongestDelay;
    return true;
  }
  void note_sent(std::size_t bytes) { sent_bytes_ += bytes; }
  /// Returns true once for a held ping, when it must be acknowledged.
  bool release(MonoTime now) {
    if (!deadline_ || (sent_bytes_ < kBytesPerAck && now < *deadline_)) return false;
    deadline_.reset();
    sent_bytes_ = 0;
    return true;
  }
  std::optional<MonoTime> deadline() const { return deadline_; }

 private:
  std::optional<MonoTime> deadline_;
  std::size_t sent_bytes_ = 0;  ///< since the last acknowledgment
};

}  // namespace truss::net
