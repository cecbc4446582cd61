#pragma once

#include <memory>
#include <mutex>
#include <optional>

#include "state/this_member.h"
#include "truss/server/cluster.h"

namespace truss::server {

/// Implements Cluster::etcd_presence(). At most one poll runs at a time. Thread: any.
class EtcdMemberPoll {
 public:
  explicit EtcdMemberPoll(const ThisMember& member) : member_(member) {}

  std::optional<EtcdPresence> result_since(MonoTime since);

 private:
  struct State {
    std::mutex mutex;
    bool is_running = false;
    std::optional<EtcdPresence> result;  ///< of the last poll that has ended
    MonoTime began;                      ///< the start of that poll
  };

  void begin();

  const ThisMember& member_;
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace truss::server
