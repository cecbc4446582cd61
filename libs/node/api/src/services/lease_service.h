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
  /// Asks the leader only for the TTL, and reads the keys on this member as a large read.
  void time_to_live_with_many_keys(const CallInfo& info, std::int64_t id, Duration cost, Done done);
  void leases(const CallInfo& info, ByteView request, Done done);
  Result<SharedBytes> list_leases(const auth::AuthInfo& by) const;
  /// Responds with `read(by)` when it is the client's turn. The caller is identified again, because
  /// users and roles may have changed.
  template <class Read>
  void read_in_turn(const CallInfo& info, Duration cost, Done done, Read read);

  Context& context_;
};

}  // namespace truss::api
