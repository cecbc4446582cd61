#pragma once

#include <string>

#include "services/waiting_call.h"
#include "truss/proto/rpc.pb.h"

namespace truss::api {

/// One Election.Campaign: its key waits until it is the oldest.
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
  std::int64_t made_ = 0;  ///< revision of our key; 0: it doesn't stand in the queue
  etcdserverpb::ResponseHeader header_;
};

}  // namespace truss::api
