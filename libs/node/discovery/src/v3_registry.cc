#include "v3_registry.h"

#include <algorithm>

#include "truss/common/prefix_end.h"

namespace truss::discovery {
namespace {

/// Each retry opens a new connection, so a slow connection succeeds only if the timeouts grow.
constexpr int kMaxTimeoutFactor = 8;

}  // namespace

V3Registry::V3Registry(const RegistryCluster& where, Clock& clock)
    : where_(where),
      clock_(clock),
      prefix_("/_etcd/registry/" + where.token + "/"),
      endpoints_(where.endpoints) {}

Result<> V3Registry::connect() {
  if (client_) return {};
  client::ClientOptions options = where_.client;
  options.timeout *= timeout_factor_;
  options.channel.connect_timeout *= timeout_factor_;
  TRUSS_ASSIGN(client_, client::Client::connect(clock_, endpoints_, options, cluster_id_));
  return where_.user.empty() ? Result<>() : client_->authenticate(where_.user, where_.password);
}

template <class Work>
auto V3Registry::with_client(Work work) -> decltype(work(std::declval<client::Client&>())) {
  auto done = connect().and_then([&] { return work(*client_); });
  if (done) return done;
  client_.reset();
  std::rotate(endpoints_.begin(), endpoints_.begin() + 1, endpoints_.end());
  timeout_factor_ = std::min(2 * timeout_factor_, kMaxTimeoutFactor);
  return done;
}

Result<std::optional<std::string>> V3Registry::size() {
  return with_client([&](client::Client& client) -> Result<std::optional<std::string>> {
    TRUSS_ASSIGN(const auto found, client.get(prefix_ + "_config/size"));
    if (!found) return std::nullopt;
    return found->value;
  });
}

Result<std::vector<Registry::Entry>> V3Registry::entries() {
  return with_client([&](client::Client& client) -> Result<std::vector<Entry>> {
    const std::string members = prefix_ + "members/";
    TRUSS_ASSIGN(const auto found, client.range(members, prefix_end(members)));
    cluster_id_ = found.header.cluster_id;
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
  return with_client([&](client::Client& client) -> Result<> {
    TRUSS_TRY(client.put(prefix_ + "members/" + id, urls));
    return {};
  });
}

}  // namespace truss::discovery
