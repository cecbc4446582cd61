#pragma once

#include <memory>
#include <mutex>
#include <optional>

#include "members/this_member.h"

namespace truss::server {

/// Implements Cluster::has_etcd_member(). At most one poll runs at a time. Thread: any.
class EtcdMemberPoll {
 public:
  explicit EtcdMemberPoll(const ThisMember& member) : member_(member) {}

  std::optional<bool> result_since(MonoTime since);

 private:
  struct State {
    std::mutex mutex;
    bool is_running = false;
    std::optional<bool> result;  ///< of the last poll that has ended
    MonoTime began;              ///< the start of that poll
  };

  void begin();

  const ThisMember& member_;
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace truss::server
