// The command link, and the --remote mode of the commands heartbeat and mix.
#include "session.h"
#include "truss/common/url.h"
#include "typed_options.h"

namespace truss::peerbench {
namespace {

void add_link_options(tool::Command& command, Session& session) {
  add_address(command, "--listen",
              "local address and port that `peerbench serve` connects back to, for firewalls and "
              "NAT (default: a free port of the address that it sees)",
              &session.remote.listen_url, true);
  add_bytes(command, "--database-size", "size of the database whose transfer time is predicted",
            &session.remote.database_bytes);
  add_tls(command, session);
}

int run_link(Session& session, tool::Console& console) {
  if (const auto url = listener_url(session.remote.url, false, false); !url)
    return failed(console, url.error());
  if (const auto status = check_rig(session); !status) return failed(console, status.error());
  if (!tool::was_given("--snapshots")) session.channels.snapshots = 1;
  RunMonitor monitor(console, session, "channels");
  return run_remote(session, console, monitor, session.channels);
}

}  // namespace

void add_link(tool::Command& root, Session& session) {
  tool::Command& command =
      root.command("link", "measure the throughput and delay of the link to another host");
  command
      .describe(
          "Start `peerbench serve` on the other host first. The test uses the members' own "
          "transport in both directions, and saturates the link for about three minutes. That can "
          "cause elections in a cluster that uses the link; `peerbench doctor` is the test for a "
          "running cluster.")
      .describe(
          "The report begins with the sustained throughput, the round trip, the timeouts to set, "
          "the write rate that the link carries, and the time to transfer a database. Tables by "
          "channel and message size follow, in which * marks a rate that may be a burst. If you "
          "give --cacert or --cert, the test uses TLS.");
  command.argument("HOST",
                   "host that runs `peerbench serve`: a name, an IP address, HOST:PORT or a URL "
                   "(default port: 2390)",
                   &session.remote.url);
  add_link_options(command, session);
  add_load(command, session);
  add_snapshot_rate(command, session);
  add_plot(command, session);
  command.advanced(
      "--rate,--warm-up,--saturation,--append-bytes,--snapshot-size,--snapshots,--snapshot-rate");
  command.exit_code(1, "messages failed, or a direction could not be tested");
  command.example("Measure the link, and chart its throughput by message size:",
                  "peerbench link 10.0.0.2 --plot link.svg");
  command.run([&session](tool::Console& console) { return run_link(session, console); });
}

void add_remote(tool::Command& command, Session& session) {
  add_address(command, "--remote",
              "measure both directions of the link to the `peerbench serve` on this host; this "
              "saturates the link",
              &session.remote.url, false);
  add_link_options(command, session);
  command.ignores_without("--listen,--database-size", "--remote");
}

Result<> resolve_remote(Session& session) {
  peertool::RemoteOptions& options = session.remote;
  if (options.url.empty()) return {};
  if (session.self || !session.rig.program.empty())
    return usage("--remote cannot be combined with --self or --against");
  const bool wants_tls = session.rig.tls || !session.tls.empty() || session.tls.skip_verify;
  TRUSS_ASSIGN(options.url, listener_url(options.url, wants_tls, false));
  const bool tls = split_url(options.url).is_tls();
  if (session.rig.tls && !tls) return usage("to use TLS with --remote, give an https:// URL");
  if (options.listen_url.empty()) return {};
  TRUSS_ASSIGN(options.listen_url, listener_url(options.listen_url, tls, true));
  if (split_url(options.listen_url).is_tls() != tls)
    return usage("--listen must have the same scheme as " + options.url + ", or none");
  return {};
}

int run_remote(Session& session, tool::Console& console, RunMonitor& monitor,
               const peertool::Workload& workload) {
  auto tls = tls_of(session);
  if (!tls) return failed(console, tls.error());
  session.remote.tls = *std::move(tls);
  session.remote.snapshot_bytes_per_second = session.rig.snapshot_bytes_per_second;
  session.remote.fit_snapshots = !tool::was_given("--snapshot-size");
  auto result = peertool::measure_remote(session.environment.runtime, session.remote, workload,
                                         monitor.tick());
  if (!result) return failed(console, result.error());
  const int code = finish(session, console, std::move(result->report), monitor.interrupted());
  return result->error && !monitor.interrupted() ? failed(console, *result->error) : code;
}

}  // namespace truss::peerbench
