#include <sys/resource.h>

#include "options/groups.h"
#include "truss/auth/password.h"

namespace truss::member {
namespace {

/// The nice value of spare password-hashing threads (Linux sets it per thread). It gives heartbeats
/// and reads priority over a burst of logins.
constexpr int kPasswordNiceness = 10;

/// Returns the bcrypt cost. As in etcd, a value out of range is replaced by the default.
int bcrypt_cost(Settings& settings) {
  const std::uint64_t cost = settings.number("bcrypt-cost");
  if (cost >= auth::kMinBcryptCost && cost <= auth::kMaxBcryptCost) return static_cast<int>(cost);
  settings.warnings.push_back({"use default bcrypt cost instead of the invalid given cost",
                               "given-cost", std::to_string(cost)});
  return auth::kDefaultBcryptCost;
}

}  // namespace

void set_access(Settings& settings, Options& out) {
  out.api.cors = settings.list("cors");
  out.api.host_whitelist = settings.list("host-whitelist");
  out.api.on_spare_password_thread = [] { ::setpriority(PRIO_PROCESS, 0, kPasswordNiceness); };
  out.api.common_names = settings.flag("client-cert-auth");
  out.server.turn_clients_away = settings.flag("turn-clients-away");
  out.api.client_fairness = settings.flag("client-fairness");
  out.server.bcrypt_cost = bcrypt_cost(settings);
  out.api.auth_token = settings.text("auth-token");
  out.api.auth_token_ttl = std::chrono::seconds(settings.number32("auth-token-ttl"));
}

}  // namespace truss::member
