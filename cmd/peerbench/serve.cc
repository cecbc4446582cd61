#include <mutex>
#include <ostream>
#include <thread>

#include "session.h"
#include "truss/tool/report.h"
#include "typed_options.h"

namespace truss::peerbench {
namespace {

Result<std::unique_ptr<peertool::RemoteListener>> start_serving(Session& session) {
  peertool::ListenerOptions& options = session.listener;
  if (options.url.empty())
    return usage("serve requires --listen URL, such as http://10.0.0.2:2390");
  if (options.url.starts_with("https://")) {
    if (session.tls.cert_file.empty())
      return usage("an https:// URL in --listen requires --cert and --key");
    session.tls.demand_certificate = !session.tls.ca_file.empty();
    session.tls.http1_only = true;
    TRUSS_ASSIGN(options.tls, tls_of(session));
  } else if (!session.tls.empty()) {
    return usage("--cacert, --cert and --key require an https:// URL in --listen");
  }
  return peertool::start_listener(session.environment.runtime, options);
}

int run_serve(Session& session, tool::Console& console) {
  const tool::InterruptFlag interrupt;
  std::mutex printing;
  session.listener.log = [&](const std::string& line) {
    const std::lock_guard lock(printing);
    console.err << line << "\n" << std::flush;
  };
  const auto listener = start_serving(session);
  if (!listener) return failed(console, listener.error());
  {
    const std::lock_guard lock(printing);
    console.out
        << tool::Record().add("listening on", "url", (*listener)->url()).render(session.format())
        << std::flush;
  }
  while (!interrupt.raised()) std::this_thread::sleep_for(std::chrono::milliseconds(100));
  return tool::kFine;
}

}  // namespace

void add_serve(tool::Command& root, Session& session) {
  tool::Command& command =
      root.command("serve", "act as the far end of a measurement between two hosts");
  command
      .describe(
          "Waits for `peerbench channels`, `heartbeat` or `mix` with --remote, until you press "
          "Ctrl-C. It serves one client at a time, binds only the given address, and stores "
          "nothing. Like a member, it connects back to the client.")
      .describe(
          "Any client that reaches the port can saturate the link. Use an https:// URL with "
          "--cacert to accept only clients with a certificate of your cluster, and stop the "
          "listener when you have finished.");
  add_url(command, "--listen",
          "address and port to listen on; port 0 selects a free port (required)",
          &session.listener.url, true);
  command.option("--cacert", "FILE",
                 "CA certificates (PEM) that must have signed each client's certificate (default: "
                 "accept any client)",
                 &session.tls.ca_file, tool::Hint::kFile);
  command.option("--cert", "FILE", "server certificate (PEM) for an https URL",
                 &session.tls.cert_file, tool::Hint::kFile);
  command.option("--key", "FILE", "private key (PEM) for --cert", &session.tls.key_file,
                 tool::Hint::kFile);
  add_bytes(command, "--snapshot-rate",
            "maximum rate of the snapshots that the listener sends, in bytes per second (default: "
            "unlimited)",
            &session.listener.snapshot_bytes_per_second);
  command.example("Wait for a measurement from another host:",
                  "peerbench serve --listen http://10.0.0.2:2390");
  command.run([&session](tool::Console& console) { return run_serve(session, console); });
}

}  // namespace truss::peerbench
