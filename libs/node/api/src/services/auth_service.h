#pragma once

#include "calls/context.h"
#include "calls/method.h"

namespace truss::api {

/// etcdserverpb.Auth. Source: server/etcdserver/api/v3rpc/auth.go and v3_server.go.
class AuthService {
 public:
  explicit AuthService(Context& context) : context_(context) {}
  void register_methods(MethodTable& table);

 private:
  /// Adds a method that only proposes its request through raft. `fill` copies the result of
  /// applying it into the response.
  template <class Response, class Fill>
  void add(MethodTable& table, Rpc rpc, server::Op op, Fill fill);
  template <class Response>
  void add(MethodTable& table, Rpc rpc, server::Op op);
  template <class Response, class Fill>
  void propose(server::Op op, const CallInfo& info, ByteView request, Fill fill, Done done);
  void role_add(const CallInfo& info, ByteView bytes, Done done);
  void user_add(const CallInfo& info, ByteView request, Done done);
  void user_change_password(const CallInfo& info, ByteView request, Done done);
  void role_grant_permission(const CallInfo& info, ByteView request, Done done);
  /// Whether this member rejects an invalid request itself instead of proposing it. That happens
  /// only at compatibility level 3.4. `validation` is the result of validating the request.
  bool rejects_locally(const CallInfo& info, const Result<>& validation) const;
  /// Proposes the request with a hash instead of the password, as etcd does since 3.5.
  template <class Response, class Request>
  void propose_hashed(server::Op op, const CallInfo& info, Request request, Done done);

  Context& context_;
};

}  // namespace truss::api
