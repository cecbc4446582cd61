#pragma once

#include "calls/context.h"
#include "calls/method.h"

namespace truss::api {

/// etcdserverpb.Lease. Source: server/etcdserver/api/v3rpc/lease.go.
class LeaseService {
 public:
  explicit LeaseService(Context& context) : context_(context) {}
  void register_methods(MethodTable& table);

 private:
  void grant(const CallInfo& info, ByteView request, Done done);
  void revoke(const CallInfo& info, ByteView request, Done done);
  void time_to_live(const CallInfo& info, ByteView request, Done done);
  void leases(const CallInfo& info, ByteView request, Done done);

  Context& context_;
};

}  // namespace truss::api
