#pragma once

#include <string>

#include "services/waiting_call.h"
#include "truss/proto/rpc.pb.h"

namespace truss::api {

/// One Election.Campaign call. It waits until its key is the oldest in the election.
/// Lives on: the watch executor.
class CampaignCall final : public WaitingCall {
 public:
  CampaignCall(const Context& context, const MethodTable& methods, const CallInfo& info,
               std::shared_ptr<StreamPort> port)
      : WaitingCall(context, methods, info, std::move(port)) {}

 private:
  void begin(ByteView request) override;
  void first() override;
  void withdraw() override;
  void queue_up(std::int64_t lease);
  void queued(const etcdserverpb::TxnResponse& response);
  void change_value();

  std::string name_;
  std::string value_;
  std::string key_;
  std::int64_t lease_ = 0;
  std::int64_t create_revision_ = 0;  ///< create revision of the key; 0 if it is not in the queue
  etcdserverpb::ResponseHeader header_;
};

}  // namespace truss::api
