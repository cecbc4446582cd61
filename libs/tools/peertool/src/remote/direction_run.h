#pragma once

#include <string>
#include <vector>

#include "remote/link_load.h"

namespace truss::peertool {

/// Measures one direction of a link, and adds each finished measurement to a report. The "rig" is
/// the session with the other host, and each operator() runs one workload.
/// Thread: any but the rig's. Errors: those of the functions in link_load.h.
class DirectionRun {
 public:
  /// `done` receives the progress of this direction, from 0 to 1.
  DirectionRun(Runtime& runtime, RemoteTarget& rig, Direction direction,
               const RemoteOptions& options, Report& report, double& done);

  Result<> operator()(const ChannelsOptions& options);
  Result<> operator()(HeartbeatOptions options);
  Result<> operator()(MixOptions options);

 private:
  Result<> measure_idle(Duration duration);
  Result<> measure_snapshots(const ChannelsOptions& options, bool fit);
  Result<Transfer> fit_snapshot(Duration length, ChannelReport& row);
  Result<Transfer> measure_snapshot(std::uint64_t bytes, ChannelReport& row);
  Result<ChannelReport> measure_capacity(Channel channel, std::uint64_t bytes,
                                         const ChannelsOptions& options);
  Result<> measure_size(Channel channel, std::uint64_t bytes, const ChannelsOptions& options);
  Result<> survey(Duration duration, std::uint64_t append_bytes);
  Result<> account(const RemoteTarget::Usage& before, std::size_t max_in_flight,
                   ChannelReport& row);
  Result<measure::OpenLoopResult> drive(Channel channel, std::uint64_t bytes, double per_second,
                                        Duration duration);
  ChannelReport new_row(Channel channel, std::uint64_t bytes) const;
  void skip(Channel channel, std::uint64_t bytes, const std::string& why);
  void take_series(Report& part);
  Tick second_half();

  Runtime& runtime_;
  RemoteTarget& rig_;
  const RemoteOptions& options_;
  Report& report_;
  DirectionReport& summary_;
  double& done_;
  Duration round_trip_{};             ///< the median on the idle link
  double best_bytes_per_second_ = 0;  ///< the highest rate that any channel has reached
};

}  // namespace truss::peertool
