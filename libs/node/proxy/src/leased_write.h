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

/// A write to keys that etcd's leasing proxies may have cached. Such a proxy holds the key PREFIX +
/// key while it caches the key, and releases it when its value becomes REVOKE. The write runs in a
/// transaction that also checks that none of these keys is held.
/// *Source:* clientv3/leasing, which uses the same keys.
///
/// Lives on: one thread, until it has called `done`.
class LeasedWrite : public std::enable_shared_from_this<LeasedWrite> {
 public:
  using Answer = absl::AnyInvocable<void(Result<etcdserverpb::TxnResponse>)>;
  /// Runs a transaction in the cluster.
  using Send = std::function<void(etcdserverpb::TxnRequest, Answer)>;
  /// Runs a function after a delay.
  using Later = std::function<void(Duration, std::function<void()>)>;
  using Done = absl::AnyInvocable<void(Result<etcdserverpb::ResponseOp>)>;

  /// \param leases  the namespace of the leasing keys; must outlive this object
  LeasedWrite(const KeySpace& leases, Send send, Later later)
      : leases_(leases), send_(std::move(send)), later_(std::move(later)) {}

  /// Whether `op` may change a key. Other operations do not need a LeasedWrite.
  static bool changes(const etcdserverpb::RequestOp& op);
  void start(etcdserverpb::RequestOp op, Done done);

 private:
  void attempt();
  void answered(Result<etcdserverpb::TxnResponse> answer);
  void revoke_holders(const etcdserverpb::TxnResponse& held);

  const KeySpace& leases_;
  const Send send_;
  const Later later_;
  etcdserverpb::RequestOp op_;
  std::vector<std::pair<std::string, std::string>> held_by_;  ///< ranges of the leasing keys
  Done done_;
  Duration pause_ = std::chrono::milliseconds(5);  ///< backoff before the next attempt
};

}  // namespace truss::proxy
