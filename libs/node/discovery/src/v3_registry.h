#pragma once

#include <memory>
#include <string>

#include "registry.h"
#include "truss/discovery/register.h"

namespace truss::discovery {

/// Keys `/_etcd/registry/TOKEN/_config/size` and `…/members/ID` of a cluster.
class V3Registry final : public Registry {
 public:
  V3Registry(const RegistryCluster& where, Clock& clock);

  Result<std::optional<std::string>> size() override;
  Result<std::vector<Entry>> entries() override;
  Result<> enter(const std::string& id, const std::string& urls) override;

 private:
  /// Does it by the next endpoint if one doesn't answer.
  template <class Work>
  auto ask(Work work) -> decltype(work(std::declval<client::Client&>()));

  const RegistryCluster& where_;
  Clock& clock_;
  const std::string prefix_;
  std::size_t at_ = 0;  ///< of the endpoints
  std::unique_ptr<client::Client> client_;
};

}  // namespace truss::discovery
