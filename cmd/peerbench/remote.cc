// The --remote mode of the commands channels, heartbeat and mix.
#include "session.h"
#include "truss/common/url.h"
#include "typed_options.h"

namespace truss::peerbench {

void add_remote(tool::Command& command, Session& session) {
  peertool::RemoteOptions& options = session.remote;
  add_url(command, "--remote",
          "measure both directions of the link to the `peerbench serve` at this URL; this "
          "saturates the link",
          &options.url, false);
  add_url(command, "--listen",
          "with --remote, the local address and port that the listener connects back to, for "
          "firewalls and NAT (default: a free port of the address that the listener sees)",
          &options.listen_url, true);
  add_bytes(command, "--database-size",
            "with --remote, the size of the database whose transfer time is predicted",
            &options.database_bytes);
  command.ignores_without("--listen,--database-size", "--remote");
  add_tls(command, session);
}

Result<> check_remote(const Session& session) {
  const peertool::RemoteOptions& options = session.remote;
  if (options.url.empty()) return {};
  if (session.self || !session.rig.program.empty() || !session.target.url.empty() ||
      session.measure_limits)
    return usage("--remote cannot be combined with --self, --against, --target or --limits");
  if (session.rig.tls && !split_url(options.url).is_tls())
    return usage("to use TLS with --remote, give an https:// URL");
  if (!options.listen_url.empty() &&
      split_url(options.listen_url).scheme != split_url(options.url).scheme)
    return usage("--listen and --remote must both be http:// URLs, or both be https:// URLs");
  return {};
}

int run_remote(Session& session, tool::Console& console, RunMonitor& monitor,
               const peertool::Workload& workload) {
  auto tls = tls_of(session);
  if (!tls) return failed(console, tls.error());
  session.remote.tls = *std::move(tls);
  session.remote.snapshot_bytes_per_second = session.rig.snapshot_bytes_per_second;
  session.remote.fit_snapshots =
      !tool::was_given("--snapshot-size") && !tool::was_given("--during-snapshot");
  auto result = peertool::measure_remote(session.environment.runtime, session.remote, workload,
                                         monitor.tick());
  if (!result) return failed(console, result.error());
  const int code = finish(session, console, std::move(result->report), monitor.interrupted());
  return result->error && !monitor.interrupted() ? failed(console, *result->error) : code;
}

}  // namespace truss::peerbench
