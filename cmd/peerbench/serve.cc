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
  const bool everywhere = options.url.empty();
  const bool tls = !session.tls.empty();
  TRUSS_ASSIGN(options.url, listener_url(everywhere ? "::" : options.url, tls, true));
  if (options.url.starts_with("https://")) {
    if (session.tls.cert_file.empty())
      return usage("a listener with TLS requires --cert and --key");
    session.tls.demand_certificate = !session.tls.ca_file.empty();
    session.tls.http1_only = true;
    TRUSS_ASSIGN(options.tls, tls_of(session));
  } else if (tls) {
    return usage("--cacert, --cert and --key have no use with an http:// URL in --listen");
  }
  auto listener = peertool::start_listener(session.environment.runtime, options);
  if (listener || !everywhere) return listener;
  TRUSS_ASSIGN(options.url, listener_url("0.0.0.0", tls, true));  // The host may lack IPv6.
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
    if (session.tls.ca_file.empty())
      console.err << "Anyone who reaches this port can saturate the link.\nPress Ctrl-C when "
                     "`peerbench link` has finished.\n"
                  << std::flush;
  }
  while (!interrupt.raised()) std::this_thread::sleep_for(std::chrono::milliseconds(100));
  return tool::kFine;
}

}  // namespace

void add_serve(tool::Command& root, Session& session) {
  tool::Command& command = root.command("serve", "wait for `peerbench link` from another host");
  command
      .describe(
          "Waits for `peerbench link`, or for `heartbeat` or `mix` with --remote, until you press "
          "Ctrl-C. It serves one client at a time, and stores "
          "nothing. Like a member, it connects back to the client.")
      .describe(
          "Any client that reaches the port can saturate the link. Give --cacert, --cert and --key "
          "to accept only clients with a certificate of your cluster, and stop the "
          "listener when you have finished.");
  add_address(command, "--listen",
              "local address and port to listen on; port 0 selects a free port (default: port 2390 "
              "of all addresses)",
              &session.listener.url, true);
  command.option("--cacert", "FILE",
                 "CA certificates (PEM) that must have signed each client's certificate (default: "
                 "accept any client)",
                 &session.tls.ca_file, tool::Hint::kFile);
  command.option("--cert", "FILE", "certificate (PEM) to present; it turns on TLS",
                 &session.tls.cert_file, tool::Hint::kFile);
  command.option("--key", "FILE", "private key (PEM) for --cert", &session.tls.key_file,
                 tool::Hint::kFile);
  add_bytes(command, "--snapshot-rate",
            "maximum rate of the snapshots that the listener sends, in bytes per second (default: "
            "unlimited)",
            &session.listener.snapshot_bytes_per_second);
  command.advanced("--snapshot-rate");
  command.example("Wait for a measurement from another host:", "peerbench serve --listen 10.0.0.2");
  command.run([&session](tool::Console& console) { return run_serve(session, console); });
}

}  // namespace truss::peerbench
