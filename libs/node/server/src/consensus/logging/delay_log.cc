#include "consensus/logging/delay_log.h"

#include <chrono>
#include <string>
#include <string_view>
#include <utility>

#include "truss/common/log_text.h"

namespace truss::server {
namespace {

constexpr std::string_view kEtcdLateHeartbeat =
    "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from "
    "slow disk";

std::string delay_text(Duration delay) {
  return duration_text(std::chrono::round<std::chrono::milliseconds>(delay));
}

}  // namespace

void DelayLog::on_late_heartbeat(raft::NodeId to, Duration gap, MonoTime now) {
  const auto suppressed = heartbeat_limit_.admit(now);
  if (!suppressed) return;
  const Duration interval = member_.config.heartbeat_interval;
  // After such a long gap, the process itself was not running; see StallRecord.
  const bool stalled = gap > interval + member_.config.election_timeout;
  constexpr std::string_view kAfterStall =
      "leader failed to send out heartbeat on time, because this member did not run";
  constexpr std::string_view kHint =
      "heartbeats do not wait for the WAL in Truss; check for CPU starvation, swapping or a "
      "suspended process";
  member_.logger().warn(stalled ? kAfterStall : kEtcdLateHeartbeat,
                        {{"to", id_text(to)},
                         {"heartbeat-interval", duration_text(interval)},
                         {"expected-duration", duration_text(2 * interval)},
                         {"exceeded-duration", delay_text(gap - 2 * interval)},
                         {"hint", kHint},
                         {"suppressed", *suppressed},
                         {"etcd-message", stalled ? kEtcdLateHeartbeat : std::string_view()}});
}

void DelayLog::check(MonoTime now) {
  const LiveStatus& status = member_.status;
  Logger& logger = member_.logger();
  const StallRecord::Stall stall = status.stalls.last();
  if (std::exchange(stall_ended_, stall.ended) != stall.ended) {
    if (const auto suppressed = stall_limit_.admit(now)) {
      logger.warn(
          "this member did not run for a while; it was suspended or starved of CPU",
          {{"duration", delay_text(stall.ended - stall.began)}, {"suppressed", *suppressed}});
    }
  }
  if (const std::uint64_t total = status.slow_reads;
      total != slow_reads_ && now >= next_slow_reads_) {
    logger.warn("waiting for ReadIndex response took too long, retrying",
                {{"retries", total - std::exchange(slow_reads_, total)}});
    next_slow_reads_ = now + LogRateLimit::kInterval;
  }
  if (const std::uint64_t total = status.reads_failed;
      total != failed_reads_ && now >= next_failed_reads_) {
    logger.warn("timed out waiting for read index response (local node might have slow network)",
                {{"timeout", duration_text(member_.config.request_timeout())},
                 {"reads", total - std::exchange(failed_reads_, total)},
                 {"has-leader", status.leader != 0}});
    next_failed_reads_ = now + LogRateLimit::kInterval;
  }
}

}  // namespace truss::server
