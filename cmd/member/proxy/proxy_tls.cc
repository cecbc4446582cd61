#include "proxy/proxy_tls.h"

#include "truss/common/url.h"
#include "truss/net/certificate_subject.h"
#include "truss/net/self_signed.h"

namespace truss::member {
namespace {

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

}  // namespace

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

}  // namespace truss::member
