#pragma once

#include "services/waiting_call.h"
#include "truss/proto/rpc.pb.h"

namespace truss::api {

/// One Election.Campaign call. It waits until its key is the oldest in the election.
/// Lives on: the watch executor.
class CampaignCall final : public WaitingCall {
 public:
  CampaignCall(const Context& context, const MethodTable& methods, const CallInfo& info,
               std::shared_ptr<StreamPort> port, GrantedKeys& granted)
      : WaitingCall(context, methods, info, std::move(port), granted, "election: not leader") {}

 private:
  void begin(ByteView request) override;
  SharedBytes response(const Place& place,
                       const etcdserverpb::ResponseHeader& header) const override;
};

}  // namespace truss::api
