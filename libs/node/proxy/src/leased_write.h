#pragma once

#include <absl/functional/any_invocable.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "key_space.h"
#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/proto/rpc.pb.h"

namespace truss::proxy {

/// A change of keys that etcd's proxies may serve from their memory: each holds the key
/// PREFIX + key meanwhile, and gives it back when its value is REVOKE. The change is made in one
/// transaction with the proof that nobody holds one.
/// *Source:* clientv3/leasing, whose keys these are.
///
/// Lives on: one thread, until it has answered.
class LeasedWrite : public std::enable_shared_from_this<LeasedWrite> {
 public:
  using Answer = absl::AnyInvocable<void(Result<etcdserverpb::TxnResponse>)>;
  /// Does a transaction in the cluster.
  using Send = std::function<void(etcdserverpb::TxnRequest, Answer)>;
  /// Does something after so long.
  using Later = std::function<void(Duration, std::function<void()>)>;
  using Done = absl::AnyInvocable<void(Result<etcdserverpb::ResponseOp>)>;

  /// \param leases  the space below the prefix; outlives it
  LeasedWrite(const KeySpace& leases, Send send, Later later)
      : leases_(leases), send_(std::move(send)), later_(std::move(later)) {}

  /// Whether it may change a key: nothing else needs this care.
  static bool changes(const etcdserverpb::RequestOp& op);
  void start(etcdserverpb::RequestOp op, Done done);

 private:
  void attempt();
  void answered(Result<etcdserverpb::TxnResponse> answer);
  void take_back(const etcdserverpb::TxnResponse& held);

  const KeySpace& leases_;
  const Send send_;
  const Later later_;
  etcdserverpb::RequestOp op_;
  std::vector<std::pair<std::string, std::string>> held_by_;  ///< ranges of the leasing keys
  Done done_;
  Duration pause_ = std::chrono::milliseconds(5);
};

}  // namespace truss::proxy
