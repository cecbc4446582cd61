#include "options.h"

#include <algorithm>

#include "options/groups.h"
#include "options/urls.h"

namespace truss::member {
namespace {

constexpr std::uint64_t kMinProgressMs = 100;

Result<> check_supported(Settings& settings) {
  for (const auto& [name, text] : settings.all()) {
    const Flag& flag = *find_flag(name);
    if (flag.use == FlagUse::kHonoured || same_value(flag, text, flag.default_value)) continue;
    if (flag.use == FlagUse::kRefused) {
      return refused("--" + name + "=" + text +
                     " is not supported: it belongs to the v2 API, which Truss does not serve; "
                     "remove the flag");
    }
    settings.warnings.push_back({"flag has no effect in Truss", "flag", "--" + name + "=" + text});
  }
  return {};
}

void set_api(const Settings& s, Options& out) {
  out.api.enable_grpc_gateway = s.flag("enable-grpc-gateway");
  out.api.extensive_metrics = s.text("metrics") == "extensive";
  const std::int64_t progress =
      s.duration("watch-progress-notify-interval", "experimental-watch-progress-notify-interval");
  out.api.watch_progress_notify_interval =
      std::max<Duration>(Duration(progress), std::chrono::milliseconds(kMinProgressMs));
  out.net.max_receive_message_bytes = out.server.max_request_bytes + (512u << 10);
  out.net.max_concurrent_streams = static_cast<std::uint32_t>(
      std::min<std::uint64_t>(s.number("max-concurrent-streams"), UINT32_MAX));
  out.net.keepalive_min_time = Duration(s.duration("grpc-keepalive-min-time"));
  out.net.any_pings_by_https = true;
  out.net.keepalive_interval = Duration(s.duration("grpc-keepalive-interval"));
  out.net.keepalive_timeout = Duration(s.duration("grpc-keepalive-timeout"));
}

/// Unless a flag says otherwise, --rejoin uses the TLS files with which the member calls its peers.
Result<> set_rejoin(const Settings& s, Options& out) {
  out.rejoin = s.flag("rejoin");
  rejoin::Credentials& credentials = out.rejoin_credentials;
  credentials.user = s.text("rejoin-user");
  credentials.password_file = s.text("rejoin-password-file");
  if (credentials.user.empty() != credentials.password_file.empty()) {
    return refused("--rejoin-user and --rejoin-password-file must be set together");
  }
  const bool own_certificate = !s.text("rejoin-cert-file").empty();
  if (own_certificate == s.text("rejoin-key-file").empty()) {
    return refused("--rejoin-cert-file and --rejoin-key-file must be set together");
  }
  const net::TlsOptions& peer = out.tls.peer_calls;
  credentials.tls.ca_file = out.client_tls.ca_file.empty() ? peer.ca_file : out.client_tls.ca_file;
  credentials.tls.cert_file = own_certificate ? s.text("rejoin-cert-file") : peer.cert_file;
  credentials.tls.key_file = own_certificate ? s.text("rejoin-key-file") : peer.key_file;
  credentials.tls.skip_verify = out.tls.auto_clients;
  return {};
}

Result<Options> build(Settings& s) {
  TRUSS_TRY(check_supported(s));
  Options out;
  TRUSS_TRY(set_server(s, out.server));
  TRUSS_ASSIGN(out.listen_peer_urls, listen_urls(s, "listen-peer-urls"));
  out.server.listen_peer_urls = out.listen_peer_urls;
  out.snapshot_send_rate = s.number("snapshot-send-rate");
  TRUSS_ASSIGN(out.listen_client_urls, listen_urls(s, "listen-client-urls"));
  TRUSS_ASSIGN(out.listen_client_http_urls, listen_urls(s, "listen-client-http-urls"));
  TRUSS_ASSIGN(out.listen_metrics_urls, listen_urls(s, "listen-metrics-urls"));
  TRUSS_TRY(set_tls(s, out));
  out.enable_ui = s.flag("enable-ui");
  set_access(s, out);
  set_api(s, out);
  TRUSS_TRY(set_log(s, out));
  TRUSS_TRY(set_process(s, out));
  TRUSS_TRY(set_rejoin(s, out));
  TRUSS_TRY(set_observation(s, out));
  out.warnings = std::move(s.warnings);
  return out;
}

}  // namespace

std::vector<std::string> Options::all_client_urls() const {
  std::vector<std::string> all = listen_client_urls;
  all.insert(all.end(), listen_client_http_urls.begin(), listen_client_http_urls.end());
  all.insert(all.end(), listen_metrics_urls.begin(), listen_metrics_urls.end());
  return all;
}

std::variant<Options, Exit> make_options(Settings settings) {
  auto options = build(settings);
  if (!options) return Exit{1, "", "member: " + options.error().message + "\n"};
  return *std::move(options);
}

}  // namespace truss::member
