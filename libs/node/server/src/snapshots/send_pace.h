#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>

#include "truss/common/clock.h"

namespace truss::server {

/// Limits the rate at which databases are sent, to protect the log's syncs. There is no limit while
/// syncs are short or as long as usual. When they grow slow the rate drops, and then recovers step
/// by step. The usual duration is learned while nothing is sent.
///
/// Thread: any.
class SendPace {
 public:
  /// Of the log, since the start.
  struct Syncs {
    std::uint64_t count = 0;
    double seconds = 0;  ///< that they took together
  };
  explicit SendPace(std::function<Syncs()> syncs) : syncs_(std::move(syncs)), last_(syncs_()) {}

  /// Looks at the syncs since the last look, if there were enough. Call it every now and then.
  void look(MonoTime now);
  /// See SnapshotSource::hold_back().
  Duration hold_back(MonoTime now, std::size_t bytes);

 private:
  void judge(double sync, double rate, Duration within);

  const std::function<Syncs()> syncs_;
  std::mutex mutex_;  // guards all below
  Syncs last_;
  MonoTime looked_;
  std::uint64_t sent_ = 0;  ///< bytes since then
  double usual_ = 0;        ///< seconds of a sync; 0: not known
  double rate_ = 0;         ///< bytes a second at most; 0: no limit
  MonoTime next_;           ///< under a limit: not before
};

}  // namespace truss::server
