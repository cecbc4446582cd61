#include "restrictions.h"

#include "settings.h"

namespace truss::member {
namespace {

/// Returns the name of a setting that needs client certificates to be verified, or an empty string.
std::string first_demand(const RestrictedListeners& listeners, const net::TlsOptions& tls) {
  const std::string kind = listeners.for_peers ? "--peer" : "--client";
  if (listeners.client_cert_auth)
    return listeners.for_peers ? "--peer-client-cert-auth" : "--client-cert-auth";
  if (!tls.allowed_common_names.empty())
    return listeners.for_peers ? "--peer-cert-allowed-cn" : "the config key allowed-cn";
  if (!tls.allowed_hosts.empty()) return kind + "-cert-allowed-hostname";
  return tls.crl_file.empty() ? "" : kind + "-crl-file";
}

}  // namespace

Result<> check_restrictions(const RestrictedListeners& listeners, const net::TlsOptions& tls) {
  const std::string kind = listeners.for_peers ? "peer" : "client";
  const std::string ca_flag = listeners.for_peers ? "--peer-trusted-ca-file" : "--trusted-ca-file";
  const std::string demand = first_demand(listeners, tls);
  if (demand.empty() && tls.ca_file.empty()) return {};
  const auto without_effect = [&](const std::string& cause, const std::string& step) {
    return refused((demand.empty() ? ca_flag : demand) + " would not keep any " + kind +
                   " out, because " + cause + "; " + step + ", or remove the setting");
  };
  if (listeners.accepts_any_certificate) {
    return without_effect("--peer-auto-tls accepts every certificate",
                          "use --peer-cert-file and --peer-key-file instead");
  }
  // The CA for peers also verifies the members to which this member connects.
  if (demand.empty() && listeners.for_peers) return {};
  if (!listeners.any_uses_tls) {
    return without_effect("no " + kind + " URL uses TLS",
                          "use https in --listen-" + kind + "-urls");
  }
  if (!tls.ca_file.empty()) return {};
  return refused(demand + " needs " + ca_flag + " to verify " + kind +
                 " certificates; name your CA's file, or remove the setting");
}

}  // namespace truss::member
