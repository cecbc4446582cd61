// Runs `member gateway start` and `member grpc-proxy start`. Both parse their flags, discover the
// members, start the proxy and wait for a stop signal. run_gateway() and run_grpc_proxy() return
// the number of that signal, with which the process then terminates itself.

#include "proxy/run.h"

#include <unistd.h>

#include <array>
#include <cstdio>

#include "options/urls.h"
#include "proxy/options.h"
#include "proxy/proxy_tls.h"
#include "sd_notify.h"
#include "signals.h"
#include "truss/common/executor.h"
#include "truss/common/file_system.h"
#include "truss/common/log_outputs.h"
#include "truss/common/random.h"

namespace truss::member {
namespace {

constexpr Duration kShutdownGrace = std::chrono::milliseconds(300);

/// Prints the output of `exit`, and returns its exit code.
int leave(const Exit& exit) {
  std::fputs(exit.out.c_str(), stdout);
  std::fputs(exit.err.c_str(), stderr);
  return exit.code;
}

int fail_start(const Error& error) { return leave(refusal(error)); }

/// Waits for a stop signal and returns it. The caller cleans up and then terminates with that
/// signal.
int serve(Logger& logger) {
  notify_ready();
  const int signal = wait_for_stop_signal();
  logger.info("received signal; shutting down",
              {{"signal", signal == 2 ? "interrupt" : "terminated"}});
  return signal;
}

std::string host_name() {
  std::array<char, 256> name{};
  return ::gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "";
}

auto discover_members(const ProxyFlags& flags, Logger& logger) {
  const EndAtStopSignal interruptible;
  return discovered_endpoints(flags, logger);
}

Result<int> run_gateway(const ProxyFlags& flags, ThreadRuntime& runtime, Logger& logger) {
  TRUSS_ASSIGN(const auto discovered, discover_members(flags, logger));
  TRUSS_ASSIGN(const auto options, gateway_options(flags, discovered));
  SeededRandom random(entropy64());
  net::IoThread thread("gateway", runtime.clock());
  proxy::Gateway gateway(options, thread, runtime.clock(), random, logger);
  TRUSS_TRY(gateway.start());
  return serve(logger);
}

Result<> listen(const GrpcProxySettings& settings, const net::TlsProvider& tls,
                net::Server& clients, net::Server& metrics) {
  TRUSS_TRY(clients.listen({.address = settings.listen_address, .tls = tls}));
  if (settings.metrics_url.empty()) return {};
  net::ListenAddress where{.address = {}, .protocols = net::Protocols::kHttpOnly};
  TRUSS_ASSIGN(where.address, listen_address(settings.metrics_url));
  if (wants_tls(settings.metrics_url)) where.tls = tls;
  TRUSS_TRY(metrics.listen(where));
  return {};
}

Result<int> run_grpc_proxy(const ProxyFlags& flags, ThreadRuntime& runtime, Logger& logger) {
  TRUSS_ASSIGN(const auto discovered, discover_members(flags, logger));
  TRUSS_ASSIGN(GrpcProxySettings settings, grpc_proxy_settings(flags, discovered));
  PosixFileSystem files;
  ProxyTls tls(files, runtime, logger);
  TRUSS_TRY(tls.load(settings));
  settings.proxy.host_name = host_name();
  settings.proxy.cluster.tls = tls.members();
  SeededRandom random(entropy64());
  net::IoThread thread("grpc-proxy", runtime.clock());
  net::Server clients(settings.net, thread, runtime.clock(), logger);
  net::Server metrics(settings.net, thread, runtime.clock(), logger);
  TRUSS_TRY(listen(settings, tls.clients(), clients, metrics));
  proxy::GrpcProxy proxy(settings.proxy, thread, runtime.clock(), random, logger);
  proxy.install(clients);
  proxy.install_http(metrics);
  clients.start();
  metrics.start();
  proxy.start();
  logger.info("started gRPC proxy", {{"address", std::string_view(settings.listen_address)}});
  const int signal = serve(logger);
  clients.shutdown(kShutdownGrace);
  metrics.stop();
  proxy.stop();
  return signal;
}

}  // namespace

bool is_proxy_command(const std::vector<std::string>& words) {
  return !words.empty() && (words.front() == "gateway" || words.front() == "grpc-proxy");
}

int run_proxy_command(const std::vector<std::string>& words) {
  const bool is_gateway = words.front() == "gateway";
  auto read = ProxyFlags::read(is_gateway ? gateway_command() : grpc_proxy_command(),
                               {words.begin() + 1, words.end()});
  if (auto* exit = std::get_if<Exit>(&read)) return leave(*exit);
  const auto& flags = std::get<ProxyFlags>(read);
  LogOptions log;
  if (!is_gateway && flags.flag("debug")) log.level = LogLevel::kDebug;
  block_stop_signals();  // before the first thread
  const auto logger = open_log(log);
  if (!logger) return fail_start(logger.error());
  int signal = 0;
  {
    ThreadRuntime runtime;
    const auto run = is_gateway ? run_gateway : run_grpc_proxy;
    const Result<int> ended = run(flags, runtime, **logger);
    if (!ended) return fail_start(ended.error());
    signal = *ended;
  }
  die_of(signal);
}

}  // namespace truss::member
