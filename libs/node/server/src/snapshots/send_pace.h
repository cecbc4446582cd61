#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>

#include "truss/common/clock.h"

namespace truss::server {

/// Limits the rate at which snapshot databases are sent, to keep WAL syncs fast. There is no limit
/// while syncs are short or take their usual time. When syncs slow down, the rate drops and then
/// recovers gradually. The usual sync duration is learned mostly while nothing is being sent.
///
/// Thread: any.
class SendPace {
 public:
  /// Totals of the WAL's syncs since the member started.
  struct Syncs {
    std::uint64_t count = 0;
    double seconds = 0;  ///< total duration
  };
  explicit SendPace(std::function<Syncs()> syncs) : syncs_(std::move(syncs)), last_(syncs_()) {}

  /// Updates the rate limit if enough syncs have happened since the last update. Call it
  /// periodically.
  void update(MonoTime now);
  /// See SnapshotSource::hold_back().
  Duration hold_back(MonoTime now, std::size_t bytes);

 private:
  void adjust_rate(double sync, double rate, Duration within);

  const std::function<Syncs()> syncs_;
  std::mutex mutex_;  // guards all below
  Syncs last_;
  MonoTime updated_at_;
  std::uint64_t sent_ = 0;  ///< bytes sent since the last update
  double usual_ = 0;        ///< usual sync duration in seconds; 0 if unknown
  double rate_ = 0;         ///< limit in bytes per second; 0 if there is none
  MonoTime next_;           ///< earliest time of the next send while a limit applies
};

}  // namespace truss::server
