// Converts the TLS flags into options for three contexts: connections from clients (set_clients()),
// connections from peers, and connections to peers (both set_peers()). No file is read here; see
// MemberTls.

#include <algorithm>

#include "options/groups.h"
#include "options/urls.h"
#include "restrictions.h"
#include "truss/common/join.h"
#include "truss/common/url.h"

namespace truss::member {
namespace {

bool has_certificate(const net::TlsOptions& tls) {
  return !tls.cert_file.empty() || !tls.key_file.empty();
}

/// Formats strings as Go's %q formats a slice: `["a" "b"]`.
std::string go_list(const std::vector<std::string>& all) {
  return "[" + join_words(all, " ", truss::quoted) + "]";
}

Result<net::TlsVersion> version_of(const std::string& text) {
  if (text.empty()) return net::TlsVersion::kDefault;
  if (text == "TLS1.2") return net::TlsVersion::k12;
  if (text == "TLS1.3") return net::TlsVersion::k13;
  return refused("unexpected TLS version " + truss::quoted(text) +
                 " (must be one of: TLS1.2, TLS1.3)");
}

/// Reads the TLS versions and cipher suites, which apply to clients and peers. Source: etcd's
/// Config.Validate and updateCipherSuites.
Result<net::TlsOptions> common_rules(const Settings& s) {
  net::TlsOptions out;
  const std::string least = s.text("tls-min-version");
  const std::string greatest = s.text("tls-max-version");
  TRUSS_ASSIGN(out.least, version_of(least));
  TRUSS_ASSIGN(out.greatest, version_of(greatest));
  out.cipher_suites = s.list("cipher-suites");
  if (out.greatest == net::TlsVersion::k12 && out.least == net::TlsVersion::k13) {
    return refused("min version (" + least + ") is greater than max version (" + greatest + ")");
  }
  if (out.least == net::TlsVersion::k13 && !out.cipher_suites.empty()) {
    return refused("cipher suites cannot be configured when only TLS1.3 is enabled");
  }
  for (const std::string& suite : out.cipher_suites) TRUSS_TRY(net::check_cipher_suite(suite));
  return out;
}

/// Validates certificate flags like etcd's TLSInfo.baseConfig, which runs only for TLS listeners.
Result<> check_files(const net::TlsOptions& tls, const std::string& outgoing_cert,
                     const std::string& outgoing_key) {
  if (tls.cert_file.empty() || tls.key_file.empty()) {
    return refused("KeyFile and CertFile must both be present[key: " + tls.key_file +
                   ", cert: " + tls.cert_file + "]");
  }
  if (outgoing_cert.empty() != outgoing_key.empty()) {
    return refused("ClientKeyFile and ClientCertFile must both be present or both absent: key: " +
                   outgoing_key + ", cert: " + outgoing_cert + "]");
  }
  if (tls.allowed_common_names.empty() || tls.allowed_hosts.empty()) return {};
  return refused("AllowedCNs and AllowedHostnames are mutually exclusive (cns=" +
                 go_list(tls.allowed_common_names) + ", hostnames=" + go_list(tls.allowed_hosts) +
                 ")");
}

/// Identifies the TLS flags of the client or the peer listener, which have parallel names.
struct ListenerFlags {
  std::string kind;    ///< `client` or `peer`, as in the names of URL and CRL flags
  std::string prefix;  ///< prefix of the other flags: empty or `peer-`
  const std::vector<std::string>& urls;
};

/// Warns about TLS flags that have no effect on `url`, which does not use TLS.
void warn_of_plain(Settings& s, const ListenerFlags& listener, const net::TlsOptions& tls,
                   const std::string& url) {
  if (has_certificate(tls)) {
    s.warnings.push_back(
        {"scheme is HTTP while key and cert files are present; ignoring key and cert files",
         listener.kind + "-url", url});
  }
  const std::string demand = listener.prefix + "client-cert-auth";
  if (!s.flag(demand)) return;
  s.warnings.push_back(
      {"scheme is HTTP while --" + demand + " is enabled; ignoring client cert auth for this URL",
       listener.kind + "-url", url});
}

/// Reads the flags that both listeners have. Returns whether to generate a self-signed certificate.
bool set_listener(Settings& s, const ListenerFlags& listener, net::TlsOptions& tls) {
  tls.ca_file = s.text(listener.prefix + "trusted-ca-file");
  tls.cert_file = s.text(listener.prefix + "cert-file");
  tls.key_file = s.text(listener.prefix + "key-file");
  tls.crl_file = s.text(listener.kind + "-crl-file");
  tls.allowed_hosts = s.list(listener.kind + "-cert-allowed-hostname");
  tls.demand_certificate = s.flag(listener.prefix + "client-cert-auth") || !tls.ca_file.empty();
  const bool auto_tls = s.flag(listener.prefix + "auto-tls");
  if (auto_tls && has_certificate(tls)) {
    s.warnings.push_back({"ignoring " + listener.kind + " auto TLS since certs given",
                          listener.prefix + "cert-file", tls.cert_file});
  }
  for (const std::string& url : listener.urls) {
    if (!wants_tls(url)) warn_of_plain(s, listener, tls, url);
  }
  return auto_tls && !has_certificate(tls);
}

/// Returns the first URL that uses TLS, or null if there is none.
const std::string* first_secure(const std::vector<std::string>& urls) {
  const auto found = std::find_if(urls.begin(), urls.end(), wants_tls);
  return found == urls.end() ? nullptr : &*found;
}

Result<> set_clients(Settings& s, Options& options) {
  net::TlsOptions& tls = options.client_tls;
  options.tls.auto_clients = set_listener(s, {"client", "", options.listen_client_urls}, tls);
  tls.allowed_common_names = s.client_common_names;
  const std::vector<std::string> all = options.all_client_urls();
  const std::string* secure = first_secure(all);
  if (secure == nullptr || options.tls.auto_clients) return {};
  if (has_certificate(tls)) {
    return check_files(tls, s.text("client-cert-file"), s.text("client-key-file"));
  }
  if (first_secure(options.listen_client_urls) == nullptr &&
      first_secure(options.listen_client_http_urls) == nullptr) {
    return refused(
        "client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url " +
        *secure);
  }
  return refused("TLS key/cert (--cert-file, --key-file) must be provided for client url " +
                 *secure + " with HTTPS scheme");
}

/// Sets the options for connections from peers, and derives the outgoing ones (`peer_calls`).
Result<> set_peers(Settings& s, Options& options) {
  TlsSettings& out = options.tls;
  net::TlsOptions& tls = out.peers;
  out.auto_peers = set_listener(s, {"peer", "peer-", options.listen_peer_urls}, tls);
  tls.allowed_common_names = s.list("peer-cert-allowed-cn");
  out.check_peer_addresses = !s.flag("peer-skip-client-san-verification",
                                     "experimental-peer-skip-client-san-verification");
  const std::string outgoing_cert = s.text("peer-client-cert-file");
  const std::string outgoing_key = s.text("peer-client-key-file");
  const std::string* secure = first_secure(options.listen_peer_urls);
  if (secure != nullptr && has_certificate(tls)) {
    TRUSS_TRY(check_files(tls, outgoing_cert, outgoing_key));
  } else if (secure != nullptr && !out.auto_peers) {
    return refused("cannot listen on TLS for " + std::string(split_url(*secure).rest) +
                   ": KeyFile and CertFile are not presented (--peer-cert-file, --peer-key-file)");
  }
  out.peer_calls = tls;
  out.peer_calls.demand_certificate = false;
  if (!outgoing_cert.empty()) {
    out.peer_calls.cert_file = outgoing_cert;
    out.peer_calls.key_file = outgoing_key;
  }
  return {};
}

Result<> check_listeners(const Settings& s, const Options& options) {
  const std::vector<std::string> client_urls = options.all_client_urls();
  TRUSS_TRY(check_restrictions({.any_uses_tls = first_secure(client_urls) != nullptr,
                                .client_cert_auth = s.flag("client-cert-auth")},
                               options.client_tls));
  return check_restrictions({.for_peers = true,
                             .any_uses_tls = first_secure(options.listen_peer_urls) != nullptr,
                             .client_cert_auth = s.flag("peer-client-cert-auth"),
                             .accepts_any_certificate = options.tls.auto_peers},
                            options.tls.peers);
}

}  // namespace

Result<> set_tls(Settings& settings, Options& out) {
  TRUSS_ASSIGN(out.client_tls, common_rules(settings));
  out.tls.peers = out.client_tls;
  out.tls.self_signed_years = settings.number("self-signed-cert-validity");
  TRUSS_TRY(set_clients(settings, out));
  TRUSS_TRY(set_peers(settings, out));
  TRUSS_TRY(check_listeners(settings, out));
  if (out.tls.self_signed_years > 0 || (!out.tls.auto_clients && !out.tls.auto_peers)) return {};
  return refused("selfSignedCertValidity is invalid,it should be greater than 0");
}

}  // namespace truss::member
