#pragma once

#include <optional>
#include <string>

#include "registry.h"
#include "truss/discovery/register.h"

namespace truss::discovery {

/// A registry that uses the keys `/_etcd/registry/TOKEN/_config/size` and `…/members/ID` in an
/// existing cluster, through the v3 API.
class V3Registry final : public Registry {
 public:
  V3Registry(const RegistryCluster& where, Clock& clock);

  Result<std::optional<std::string>> size() override;
  Result<std::vector<Entry>> entries() override;
  Result<> register_member(const std::string& id, const std::string& urls) override;

 private:
  Result<> connect();
  /// Runs `work`. After a failure, the next client has longer timeouts and another first endpoint.
  template <class Work>
  auto with_client(Work work) -> decltype(work(std::declval<client::Client&>()));

  const RegistryCluster& where_;
  Clock& clock_;
  const std::string prefix_;
  std::vector<std::string> endpoints_;
  std::uint64_t cluster_id_ = 0;
  int timeout_factor_ = 1;
  std::optional<client::Client> client_;
};

}  // namespace truss::discovery
