#pragma once

#include <cstdint>

#include "state/this_member.h"
#include "truss/common/log_rate_limit.h"

namespace truss::server {

/// Logs late heartbeats and slow linearizable reads with the messages that etcd's monitoring
/// searches for, and logs the times in which this member did not run. It learns of slow reads from
/// their counters, so it adds no work to a read.
///
/// Executor: raft.
class DelayLog {
 public:
  explicit DelayLog(const ThisMember& member) : member_(member) {}

  /// Call it when a heartbeat leaves for `to` more than two heartbeat intervals after the previous
  /// one. `gap` is the time between the two.
  void on_late_heartbeat(raft::NodeId to, Duration gap, MonoTime now);
  /// Call it once per election timeout.
  void check(MonoTime now);

 private:
  const ThisMember& member_;
  LogRateLimit heartbeat_limit_;
  LogRateLimit stall_limit_;
  MonoTime stall_ended_;  // the end of the last stall that was seen
  // The counters at the last line about them, and the earliest time of the next line.
  std::uint64_t slow_reads_ = 0;
  std::uint64_t failed_reads_ = 0;
  MonoTime next_slow_reads_;
  MonoTime next_failed_reads_;
};

}  // namespace truss::server
