#include "member_tls.h"

#include <utility>

#include "truss/common/url.h"
#include "truss/net/self_signed.h"

namespace truss::member {
Result<> MemberTls::load(const Options& options) {
  TlsSettings settings = options.tls;
  net::TlsOptions clients = options.client_tls;
  const std::string directory = options.server.dir().fixtures();
  const std::uint64_t years = settings.self_signed_years;
  if (settings.auto_clients) {
    TRUSS_TRY(make_self_signed(clients, join_path(directory, "client"), options.all_client_urls(),
                               years));
  }
  if (settings.auto_peers) {
    TRUSS_TRY(make_self_signed(settings.peers, join_path(directory, "peer"),
                               options.listen_peer_urls, years));
    // Every member signs its own certificate, so peers accept any certificate, as in etcd.
    settings.peers.demand_certificate = false;
    settings.peers.ca_file.clear();
    settings.peer_calls = settings.peers;
    settings.peer_calls.skip_verify = true;
  }
  if (!clients.cert_file.empty()) {
    TRUSS_ASSIGN(clients_, renewal_.add(clients, {"client", "client_ca"}));
  }
  if (!settings.peers.cert_file.empty()) {
    TRUSS_ASSIGN(peers_, renewal_.add(settings.peers, {"peer", ""}));
  }
  // `peer_calls` is the context for outgoing peer connections. The names in braces label a
  // certificate and a CA file in the list of loaded certificates, and an empty name omits the file.
  // Both peer contexts have the same CA file, and usually the same certificate, which are listed
  // only once.
  const bool separate = settings.peer_calls.cert_file != settings.peers.cert_file;
  TRUSS_ASSIGN(peer_calls_,
               renewal_.add(settings.peer_calls, {separate ? "peer_client" : "", "peer_ca"}));
  renewal_.start();
  return {};
}

Result<> MemberTls::make_self_signed(net::TlsOptions& tls, const std::string& directory,
                                     const std::vector<std::string>& urls, std::uint64_t years) {
  std::vector<std::string> hosts;
  for (const std::string& url : urls) hosts.push_back(std::string(split_url(url).host_port().host));
  TRUSS_ASSIGN(const auto own, net::self_signed_certificate(files_, directory, hosts, years));
  if (own.made) {
    logger_.warn("automatically generate certificates",
                 {{"cert-file", std::string_view(own.certificate)}, {"years", years}});
  }
  tls.cert_file = own.certificate;
  tls.key_file = own.key;
  return {};
}

}  // namespace truss::member
