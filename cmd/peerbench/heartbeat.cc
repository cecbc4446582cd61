#include "session.h"
#include "truss/tool/next.h"
#include "typed_options.h"

// A "rig" is the receiver of the load: a built-in server, or the member that --against starts.
namespace truss::peerbench {
namespace {

/// Returns the `peerbench doctor` command to suggest when heartbeats are late.
std::string doctor_line(const Session& session) {
  std::vector<std::string> out = {"peerbench", "doctor"};
  if (!session.rig.temp_dir.empty()) out.insert(out.end(), {"--data-dir", session.rig.temp_dir});
  return tool::command_line(out);
}

int run_heartbeat(Session& session, tool::Console& console) {
  if (const auto status = check_rig(session); !status) return failed(console, status.error());
  RunMonitor monitor(console, session, "heartbeat");
  if (!session.remote.url.empty()) return run_remote(session, console, monitor, session.heartbeat);
  session.heartbeat.one_connection = !session.no_contrast;
  auto rig = make_rig(session, monitor, session.heartbeat.snapshot_bytes);
  if (!rig) return failed(console, rig.error());
  auto report = peertool::measure_heartbeats(**rig, session.environment.runtime, session.heartbeat,
                                             monitor.tick());
  rig->reset();
  if (report && report->heartbeat.verdict >= peertool::HeartbeatVerdict::kDelayed)
    report->next = doctor_line(session);
  return finish(session, console, std::move(report), monitor.interrupted());
}

}  // namespace

void add_heartbeat(tool::Command& root, Session& session) {
  tool::Command& command =
      root.command("heartbeat", "test whether snapshot transfers delay heartbeats");
  command
      .describe(
          "Measures the gaps between heartbeats on the message stream in three cases: without a "
          "snapshot, while snapshots use their own channel, and, for comparison, while heartbeats "
          "and snapshots share one connection. The transfer is repeated until enough gaps have "
          "been measured.")
      .describe(
          "The verdict is `unaffected`, `delayed` (the p99.9 gap exceeds two intervals and is "
          "clearly longer than without a snapshot), `at risk` (a gap reached the election timeout; "
          "exit code 1) or `unknown` (the run was interrupted before enough gaps were measured).");
  add_rig(command, session);
  add_remote(command, session);
  add_plot(command, session);
  add_bytes(command, "--snapshot-size",
            "size of the snapshot to send while heartbeats are measured; with --remote, the "
            "default adapts to the link",
            &session.heartbeat.snapshot_bytes);
  add_duration(command, "--heartbeat-interval", "time between heartbeats",
               &session.heartbeat.interval);
  add_count(command, "--gaps", "NUMBER",
            "minimum number of samples to collect; each sample is the time between two consecutive "
            "heartbeats",
            &session.heartbeat.least_gaps, {20, 10'000'000});
  add_duration(command, "--election-timeout",
               "election timeout of your cluster; peerbench reports `at risk` if no heartbeat "
               "arrives for this long",
               &session.heartbeat.election_timeout);
  command.flag("--no-contrast",
               "skip the comparison run in which heartbeats and snapshots share one connection",
               &session.no_contrast);
  command.ignores_with("--no-contrast", "--remote");
  command.example("Test etcd while it receives a 1 GiB snapshot, and chart the result:",
                  "peerbench heartbeat --against etcd --snapshot-size 1GiB --plot gaps.svg");
  command.exit_code(1, "the verdict is `at risk`, or a direction could not be tested");
  command.run([&session](tool::Console& console) { return run_heartbeat(session, console); });
}

}  // namespace truss::peerbench
