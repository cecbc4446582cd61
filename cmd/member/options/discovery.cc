#include "options/discovery.h"

#include <algorithm>

namespace truss::member {
namespace {

// Rejects a configuration that selects more than one way to find the initial members.
Result<> check_single_bootstrap_method(const Settings& s, const DiscoveryOptions& out) {
  const bool by_cluster = !out.where.endpoints.empty();
  const int ways =
      static_cast<int>(s.given("initial-cluster") && !s.text("initial-cluster").empty()) +
      static_cast<int>(!out.url.empty()) + static_cast<int>(by_cluster) +
      static_cast<int>(!out.srv_domain.empty());
  if (ways < 2) return {};
  const auto level = server::parse_compat_level(s.text("compat")).value_or(server::kDefaultLevel);
  return refused(
      std::string("multiple discovery or bootstrap flags are set. Choose one of ") +
      (level < server::CompatLevel::k36
           ? R"("initial-cluster", "discovery" or "discovery-srv")"
           : R"("initial-cluster", "discovery", "discovery-endpoints" or "discovery-srv")"));
}

void set_tls(const Settings& s, DiscoveryOptions& out) {
  out.tls.cert_file = s.text("discovery-cert");
  out.tls.key_file = s.text("discovery-key");
  out.tls.ca_file = s.text("discovery-cacert");
  out.tls.server_name = s.discovery_server_name;
  out.tls.skip_verify = s.flag("discovery-insecure-skip-tls-verify");
  out.secure = !out.tls.empty() || out.tls.skip_verify || !s.flag("discovery-insecure-transport");
}

void set_user(const Settings& s, discovery::RegistryCluster& where) {
  where.user = s.text("discovery-user");
  where.password = s.text("discovery-password");
  if (!where.password.empty()) return;
  const std::size_t colon = where.user.find(':');
  if (colon == std::string::npos) return;
  where.password = where.user.substr(colon + 1);
  where.user.erase(colon);
}

}  // namespace

Result<DiscoveryOptions> discovery_options(const Settings& s) {
  DiscoveryOptions out;
  out.srv_domain = s.text("discovery-srv");
  out.srv_suffix = s.text("discovery-srv-name");
  out.url = s.text("discovery");
  out.proxy = s.text("discovery-proxy");
  out.where.endpoints = s.list("discovery-endpoints");
  out.where.token = s.text("discovery-token");
  out.where.client.timeout = Duration(s.duration("discovery-request-timeout"));
  out.where.client.channel.connect_timeout = Duration(s.duration("discovery-dial-timeout"));
  set_tls(s, out);
  set_user(s, out.where);
  TRUSS_TRY(check_single_bootstrap_method(s, out));
  if (out.where.token.empty() != out.where.endpoints.empty()) {
    return refused("both --discovery-token and --discovery-endpoints must be set");
  }
  const auto is_blank = [](const std::string& text) {
    return text.find_first_not_of(" \t") == std::string::npos;
  };
  if (std::any_of(out.where.endpoints.begin(), out.where.endpoints.end(), is_blank)) {
    return refused("--discovery-endpoints must not contain empty endpoints");
  }
  return out;
}

}  // namespace truss::member
