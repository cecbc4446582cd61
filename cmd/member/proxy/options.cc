// Converts the flags of `member gateway start` and `member grpc-proxy start` into the options of
// the proxy library. Endpoints from DNS discovery, if there are any, replace those of --endpoints.

#include "proxy/options.h"

#include <algorithm>
#include <limits>

namespace truss::member {
namespace {

/// These are gRPC's values, which etcd's proxy uses.
constexpr Duration kMinDialKeepalive = std::chrono::seconds(10);
constexpr Duration kDefaultDialKeepaliveTimeout = std::chrono::seconds(20);
constexpr Duration kConnectionSetupTimeout = std::chrono::seconds(20);

Result<net::TlsVersion> version_of(const std::string& flag, const std::string& text) {
  if (text.empty()) return net::TlsVersion::kDefault;
  if (text == "TLS1.2") return net::TlsVersion::k12;
  if (text == "TLS1.3") return net::TlsVersion::k13;
  return refused(flag + " is invalid: unexpected TLS version " + truss::quoted(text) +
                 " (must be one of: TLS1.2, TLS1.3)");
}

Result<> set_registration(const ProxyFlags& flags, proxy::GrpcProxyOptions& out) {
  out.advertise_client_url = flags.text("advertise-client-url");
  out.registration_prefix = flags.text("resolver-prefix");
  out.registration_ttl = flags.integer("resolver-ttl");
  if (!out.registration_prefix.empty() && out.registration_ttl < 1) {
    return refused("invalid resolver-ttl " + flags.text("resolver-ttl"));
  }
  if (out.registration_prefix.empty() && out.registration_ttl > 0) {
    return refused("invalid resolver-prefix \"\": --resolver-ttl requires --resolver-prefix");
  }
  if (!out.registration_prefix.empty() && out.advertise_client_url.empty()) {
    return refused(
        "invalid advertise-client-url \"\": --resolver-prefix requires --advertise-client-url");
  }
  return {};
}

Result<> set_client_tls(const ProxyFlags& flags, GrpcProxySettings& out) {
  net::TlsOptions& tls = out.clients;
  tls.cert_file = flags.text("cert-file");
  tls.key_file = flags.text("key-file");
  tls.ca_file = flags.text("trusted-ca-file");
  tls.crl_file = flags.text("client-crl-file");
  tls.demand_certificate = !tls.ca_file.empty();
  tls.cipher_suites = flags.list("listen-cipher-suites");
  TRUSS_ASSIGN(tls.least, version_of("tls-min-version", flags.text("tls-min-version")));
  TRUSS_ASSIGN(tls.greatest, version_of("tls-max-version", flags.text("tls-max-version")));
  if (tls.greatest == net::TlsVersion::k12 && tls.least == net::TlsVersion::k13) {
    return refused("min version (TLS1.3) is greater than max version (TLS1.2)");
  }
  if (tls.least == net::TlsVersion::k13 && !tls.cipher_suites.empty()) {
    return refused("cipher suites cannot be configured when only TLS1.3 is enabled");
  }
  for (const std::string& suite : tls.cipher_suites) TRUSS_TRY(net::check_cipher_suite(suite));
  out.auto_tls = flags.flag("auto-tls") && tls.empty();
  out.self_signed_years = static_cast<std::uint64_t>(flags.integer("self-signed-cert-validity"));
  if (flags.flag("auto-tls") && out.self_signed_years == 0) {
    return refused("selfSignedCertValidity is invalid,it should be greater than 0");
  }
  if (!tls.empty() && (tls.cert_file.empty() || tls.key_file.empty())) {
    return refused("KeyFile and CertFile must both be present[key: " + tls.key_file +
                   ", cert: " + tls.cert_file + "]");
  }
  if (tls.crl_file.empty() || !tls.ca_file.empty()) return {};
  return refused(
      "--client-crl-file needs --trusted-ca-file, --cert-file and --key-file to verify client "
      "certificates; set them, or remove the setting");
}

void set_cluster(const ProxyFlags& flags, const std::vector<discovery::ClientEndpoint>& discovered,
                 GrpcProxySettings& out) {
  net::TlsOptions& tls = out.members;
  tls.ca_file = flags.text("cacert");
  tls.cert_file = flags.text("cert");
  tls.key_file = flags.text("key");
  tls.skip_verify = flags.flag("insecure-skip-tls-verify");
  const bool secure = !tls.empty() || tls.skip_verify;
  proxy::Cluster& cluster = out.proxy.cluster;
  for (const auto& endpoint : discovered) {
    cluster.endpoints.push_back(proxy::parse_endpoint(endpoint.url, secure));
  }
  for (const std::string& text : flags.list("endpoints")) {
    if (discovered.empty()) cluster.endpoints.push_back(proxy::parse_endpoint(text, secure));
  }
  cluster.sync_interval = flags.duration("endpoints-auto-sync-interval");
  const Duration keepalive = flags.duration("dial-keepalive-time");
  if (keepalive > Duration::zero())
    cluster.channel.keepalive = std::max(keepalive, kMinDialKeepalive);
  const Duration timeout = flags.duration("dial-keepalive-timeout");
  cluster.channel.keepalive_timeout =
      timeout > Duration::zero() ? timeout : kDefaultDialKeepaliveTimeout;
  cluster.channel.setup_timeout = kConnectionSetupTimeout;
  const std::int64_t most = flags.integer("max-recv-bytes");
  if (most > 0) cluster.channel.max_receive_message_bytes = static_cast<std::size_t>(most);
}

/// Sets the options of the proxy's own listener. The largest request that it accepts from a client
/// is --max-send-bytes plus 512 KiB for framing.
void set_server(const ProxyFlags& flags, net::ServerOptions& out) {
  const std::int64_t most = flags.integer("max-send-bytes");
  if (most > 0) out.max_receive_message_bytes = static_cast<std::size_t>(most) + (512u << 10);
  out.max_concurrent_streams = static_cast<std::uint32_t>(std::min<std::int64_t>(
      flags.integer("max-concurrent-streams"), std::numeric_limits<std::uint32_t>::max()));
  out.stream_window_bytes =
      static_cast<std::uint32_t>(std::min<std::size_t>(out.max_receive_message_bytes, 16 << 20));
  out.unsent_kernel_bytes = net::kMultiplexedUnsentBytes;
  out.keepalive_min_time = flags.duration("grpc-keepalive-min-time");
  out.keepalive_interval = flags.duration("grpc-keepalive-interval");
  out.keepalive_timeout = flags.duration("grpc-keepalive-timeout");
}

}  // namespace

Result<std::vector<discovery::ClientEndpoint>> discovered_endpoints(const ProxyFlags& flags,
                                                                    Logger& logger) {
  const std::string domain = flags.text("discovery-srv");
  if (domain.empty()) return {};
  SeededRandom random(entropy64());
  discovery::SrvLookup lookup(random);
  TRUSS_ASSIGN(auto found, discovery::client_endpoints_by_srv(lookup, domain,
                                                              flags.text("discovery-srv-name")));
  if (!flags.flag("insecure-discovery")) {
    std::erase_if(found, [](const auto& one) { return !one.url.starts_with("https://"); });
  }
  std::vector<std::string> urls;
  for (const auto& one : found) urls.push_back(one.url);
  logger.info("discovered cluster from SRV",
              {{"srv-server", std::string_view(domain)}, {"endpoints", urls}});
  if (found.empty()) {
    logger.warn(
        "none of the discovered endpoints uses TLS, so --endpoints is used instead; set "
        "--insecure-discovery to allow endpoints without TLS",
        {{"srv-server", std::string_view(domain)}});
  }
  return found;
}

Result<proxy::GatewayOptions> gateway_options(
    const ProxyFlags& flags, const std::vector<discovery::ClientEndpoint>& discovered) {
  proxy::GatewayOptions out;
  out.listen_address = flags.text("listen-addr");
  for (const auto& [url, record] : discovered) {
    out.targets.push_back(
        {proxy::parse_endpoint(url, false).address, record.priority, record.weight});
  }
  for (const std::string& text : flags.list("endpoints")) {
    if (discovered.empty()) out.targets.push_back({proxy::parse_endpoint(text, false).address});
  }
  if (const Duration delay = flags.duration("retry-delay"); delay > Duration::zero()) {
    out.retry_delay = delay;
  }
  return out;
}

Result<GrpcProxySettings> grpc_proxy_settings(
    const ProxyFlags& flags, const std::vector<discovery::ClientEndpoint>& discovered) {
  GrpcProxySettings out;
  TRUSS_TRY(set_registration(flags, out.proxy));
  TRUSS_TRY(set_client_tls(flags, out));
  set_cluster(flags, discovered, out);
  set_server(flags, out.net);
  if (out.proxy.cluster.endpoints.empty()) return refused("no endpoints found");
  out.proxy.key_prefix = flags.text("namespace");
  out.proxy.leasing_prefix = flags.text("experimental-leasing-prefix");
  out.proxy.ordered_reads = flags.flag("experimental-serializable-ordering");
  out.proxy.log_calls = flags.flag("experimental-enable-grpc-logging");
  out.listen_address = flags.text("listen-addr");
  out.metrics_url = flags.text("metrics-addr");
  out.data_dir = flags.text("data-dir");
  return out;
}

}  // namespace truss::member
