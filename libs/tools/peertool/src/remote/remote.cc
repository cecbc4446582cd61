#include "truss/peertool/remote.h"

#include <algorithm>
#include <array>

#include "remote/direction_run.h"
#include "remote/link_limit.h"
#include "timeouts.h"

namespace truss::peertool {
namespace {

/// Either host can become the leader, so the worse direction decides each conclusion.
void conclude(LinkReport& link) {
  double round_trip_ms = 0;
  double delay_ms = 0;
  for (const DirectionReport& way : link.directions) {
    round_trip_ms = std::max(round_trip_ms, way.idle.p50_us / 1e3);
    delay_ms = std::max(
        {delay_ms, way.idle.max_us / 1e3, way.during_snapshot.max_us / 1e3, way.gap_max_ms});
    link.transfer_seconds = std::max(link.transfer_seconds, way.transfer_seconds);
    if (way.writes_per_second > 0 &&
        (link.writes_per_second == 0 || way.writes_per_second < link.writes_per_second)) {
      link.writes_per_second = way.writes_per_second;
      link.write_bytes = way.write_bytes;
    }
  }
  const Timeouts timeouts = recommend_timeouts(round_trip_ms, 0, delay_ms);
  link.heartbeat_interval_ms = timeouts.heartbeat_ms;
  link.election_timeout_ms = timeouts.election_ms;
  link.flags = timeouts.flags();
}

}  // namespace

Result<RemoteResult> measure_remote(Runtime& runtime, const RemoteOptions& options,
                                    const Workload& workload, const Tick& tick) {
  constexpr std::array kKinds = {"channels", "heartbeat", "mix"};
  std::array<double, 2> done{};
  RemoteTarget rig(runtime, options, [&] { return !tick || tick((done[0] + done[1]) / 2); });
  TRUSS_TRY(rig.connect());
  for (const Direction direction : {Direction::kOutbound, Direction::kInbound}) {
    rig.turn(direction);
    TRUSS_TRY(check_large_packets(rig));
  }
  RemoteResult out{.report = new_report(kKinds.at(workload.index()), options.url, runtime.clock())};
  Report& report = out.report;
  report.link.database_bytes = options.database_bytes;
  if (report.kind == "heartbeat") report.heartbeat = {.explanation = "the run ended early"};
  report.notes = {"outbound is from this host to the listener; latencies are round trips"};
  if (!rig.call_back_problem().empty()) report.problems.push_back(rig.call_back_problem());
  for (const Direction direction : {Direction::kOutbound, Direction::kInbound}) {
    double& share = done.at(static_cast<std::size_t>(direction));
    const auto status =
        std::visit(DirectionRun(runtime, rig, direction, options, report, share), workload);
    revise_limits(report.channels, report.link.directions.back());
    if (!status) {
      out.error = status.error();
      report.problems.emplace_back("the run ended early, so the report is incomplete");
      return out;
    }
    share = 1;
  }
  conclude(report.link);
  return out;
}

}  // namespace truss::peertool
