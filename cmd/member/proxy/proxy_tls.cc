#include "proxy/proxy_tls.h"

#include "truss/net/certificate_subject.h"
#include "truss/net/self_signed.h"

namespace truss::member {
namespace {

/// A member would take every client for the user that it names.
Result<> check_nameless(const net::TlsFiles& texts, const net::TlsOptions& tls) {
  if (tls.cert_file.empty()) return {};
  TRUSS_ASSIGN(const std::string name,
               net::certificate_common_name(texts.certificate, tls.cert_file));
  if (name.empty()) return {};
  return refused("cert has non empty Common Name (" + name + "): " + tls.cert_file +
                 " would make every client of the proxy that user");
}

std::string listening_host(const std::string& address) {
  std::string host = address.substr(0, address.rfind(':'));
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  return host;
}

}  // namespace

net::TlsProvider ProxyTls::provider(RenewedTls* door) {
  if (door == nullptr) return nullptr;
  return [door] { return door->current(); };
}

Result<> ProxyTls::load(const GrpcProxySettings& settings) {
  const auto nameless = [tls = settings.members](const net::TlsFiles& texts) {
    return check_nameless(texts, tls);
  };
  TRUSS_ASSIGN(members_, renewal_.add(settings.members, nameless));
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
    TRUSS_ASSIGN(clients_, renewal_.add(clients));
  }
  renewal_.start();
  return {};
}

}  // namespace truss::member
