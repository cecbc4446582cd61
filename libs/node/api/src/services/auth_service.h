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
  /// Adds a method that only passes its request on to the log; `fill` takes what applying it gave
  /// into the response.
  template <class Response, class Fill>
  void add(MethodTable& table, Rpc rpc, server::Op op, Fill fill);
  template <class Response>
  void add(MethodTable& table, Rpc rpc, server::Op op);
  template <class Response, class Fill>
  void propose(server::Op op, const CallInfo& info, ByteView request, Fill fill, Done done);
  /// Since 3.5 a password's hash goes into the log, and never the password.
  void role_add(const CallInfo& info, ByteView bytes, Done done);
  void user_add(const CallInfo& info, ByteView request, Done done);
  void user_change_password(const CallInfo& info, ByteView request, Done done);
  void role_grant_permission(const CallInfo& info, ByteView request, Done done);
  /// At level 3.4: whether a request that holds something `wrong` gets no further than this member.
  bool ends_here(const CallInfo& info, const Result<>& wrong) const;
  template <class Response, class Request>
  void propose_hashed(server::Op op, const CallInfo& info, Request request, Done done);

  Context& context_;
};

}  // namespace truss::api
