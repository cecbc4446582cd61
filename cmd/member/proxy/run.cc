// Runs `member gateway start` and `member grpc-proxy start`. Both parse their flags, discover the
// members, start the proxy and wait for a stop signal. run_gateway() and run_grpc_proxy() return
// the number of that signal, with which the process then terminates itself.

#include "proxy/run.h"

#include <unistd.h>

#include <array>
#include <memory>

#include "options/urls.h"
#include "proxy/options.h"
#include "renewed_tls.h"
#include "sd_notify.h"
#include "signals.h"
#include "truss/common/executor.h"
#include "truss/common/file_system.h"
#include "truss/common/input_files.h"
#include "truss/common/log_outputs.h"
#include "truss/common/random.h"
#include "truss/common/url.h"
#include "truss/net/certificate_subject.h"
#include "truss/net/self_signed.h"

namespace truss::member {
namespace {

constexpr Duration kShutdownGrace = std::chrono::milliseconds(300);

/// The TLS contexts for a proxy's client and member connections, reloaded when their files change.
class ProxyTls {
 public:
  /// All arguments are borrowed and must outlive this object.
  ProxyTls(FileSystem& files, Runtime& runtime, Logger& logger)
      : files_(files), renewal_(files, runtime, logger) {}

  /// Loads the certificates. Fails if TlsContext::load fails, or if the certificate presented to
  /// members has a common name.
  Result<> load(const GrpcProxySettings& settings);

  /// The providers for each side of the proxy. A null provider means no TLS.
  net::TlsProvider clients() const { return provider(clients_); }
  net::TlsProvider members() const { return provider(members_); }

 private:
  static net::TlsProvider provider(RenewedTls* tls);

  FileSystem& files_;
  TlsRenewal renewal_;
  RenewedTls* clients_ = nullptr;
  RenewedTls* members_ = nullptr;
};

/// Rejects a certificate with a common name: members would treat every client as that user.
Result<> check_no_common_name(const net::TlsFiles& texts, const net::TlsOptions& tls) {
  if (tls.cert_file.empty()) return {};
  TRUSS_ASSIGN(const std::string name,
               net::certificate_common_name(texts.certificate, tls.cert_file));
  if (name.empty()) return {};
  return refused("cert has non empty Common Name (" + name + "): with " + tls.cert_file +
                 ", every client of the proxy would act as that user; use a certificate without a "
                 "common name");
}

std::string listening_host(const std::string& address) {
  return std::string(split_host_port(address).host);
}

net::TlsProvider ProxyTls::provider(RenewedTls* tls) {
  if (tls == nullptr) return nullptr;
  return [tls] { return tls->current(); };
}

Result<> ProxyTls::load(const GrpcProxySettings& settings) {
  const auto no_common_name = [tls = settings.members](const net::TlsFiles& texts) {
    return check_no_common_name(texts, tls);
  };
  TRUSS_ASSIGN(members_,
               renewal_.add(settings.members, {"member_client", "member_ca"}, no_common_name));
  net::TlsOptions clients = settings.clients;
  if (settings.auto_tls) {
    TRUSS_ASSIGN(const auto own,
                 net::self_signed_certificate(
                     files_, join_path(settings.data_dir, "fixtures/proxy"),
                     {listening_host(settings.listen_address)}, settings.self_signed_years));
    clients.cert_file = own.certificate;
    clients.key_file = own.key;
  }
  if (!clients.cert_file.empty()) {
    TRUSS_ASSIGN(clients_, renewal_.add(clients, {"client", "client_ca"}));
  }
  renewal_.start();
  return {};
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
  const EndAtStopSignal interruptible;  // SIGINT and SIGTERM end the process during the lookup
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
  PosixFileSystem disk;
  InputFiles files(disk);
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
