#include "v3_registry.h"

#include <algorithm>

#include "truss/client/endpoint.h"

namespace truss::discovery {
namespace {

/// Each retry opens a new connection, so a slow connection succeeds only if the timeouts grow.
constexpr int kMaxTimeoutFactor = 8;

/// Returns the client options for `endpoint`. Its scheme decides whether TLS is used; without a
/// scheme, `options` decides. An `https` endpoint without TLS options trusts the system's CAs.
Result<client::ClientOptions> options_for(const std::string& endpoint,
                                          client::ClientOptions options) {
  auto& tls = options.channel.tls;
  if (!client::scheme_wants_tls(endpoint).value_or(tls != nullptr)) {
    tls = nullptr;
  } else if (tls == nullptr) {
    TRUSS_ASSIGN(tls, net::TlsContext::make({}, {}));
  }
  return options;
}

}  // namespace

V3Registry::V3Registry(const RegistryCluster& where, Clock& clock)
    : where_(where), clock_(clock), prefix_("/_etcd/registry/" + where.token + "/") {}

template <class Work>
auto V3Registry::with_failover(Work work) -> decltype(work(std::declval<client::Client&>())) {
  for (std::size_t tried = 1;; ++tried) {
    Result<> ready;
    if (client_ == nullptr) {
      TRUSS_ASSIGN(auto options, options_for(where_.endpoints[current_], where_.client));
      options.timeout *= timeout_factor_;
      options.channel.connect_timeout *= timeout_factor_;
      client_ = std::make_unique<client::Client>(clock_, where_.endpoints[current_], options);
      if (!where_.user.empty()) ready = client_->authenticate(where_.user, where_.password);
    }
    // `done` keeps the authentication error, unless `work` runs and replaces it.
    decltype(work(*client_)) done = Unexpected(ready ? Error{} : ready.error());
    if (ready) done = work(*client_);
    if (done) return done;
    client_.reset();
    current_ = (current_ + 1) % where_.endpoints.size();
    if (tried < where_.endpoints.size()) continue;
    timeout_factor_ = std::min(2 * timeout_factor_, kMaxTimeoutFactor);
    return done;
  }
}

Result<std::optional<std::string>> V3Registry::size() {
  return with_failover([&](client::Client& client) -> Result<std::optional<std::string>> {
    TRUSS_ASSIGN(const auto found, client.get(prefix_ + "_config/size"));
    if (!found) return std::nullopt;
    return found->value;
  });
}

Result<std::vector<Registry::Entry>> V3Registry::entries() {
  return with_failover([&](client::Client& client) -> Result<std::vector<Entry>> {
    const std::string members = prefix_ + "members/";
    // `0` is the byte after `/`, so this range holds exactly the keys with the prefix.
    TRUSS_ASSIGN(const auto found, client.range(members, prefix_ + "members0"));
    std::vector<Entry> out;
    for (const auto& kv : found.kvs) {
      // A registration has the form `name=url`, so any other value is skipped.
      if (kv.value.find('=') == std::string::npos) continue;
      out.push_back({kv.key.substr(members.size()), kv.value, kv.create_revision});
    }
    return out;
  });
}

Result<> V3Registry::register_member(const std::string& id, const std::string& urls) {
  return with_failover([&](client::Client& client) -> Result<> {
    TRUSS_TRY(client.put(prefix_ + "members/" + id, urls));
    return {};
  });
}

}  // namespace truss::discovery
