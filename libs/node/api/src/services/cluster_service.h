#pragma once

#include "calls/context.h"
#include "calls/method.h"

namespace truss::api {

/// etcdserverpb.Cluster. Source: server/etcdserver/api/v3rpc/member.go.
class ClusterService {
 public:
  explicit ClusterService(Context& context) : context_(context) {}
  void register_methods(MethodTable& table);

 private:
  void add(const CallInfo& info, SharedBytes request, Done done);
  void remove(const CallInfo& info, SharedBytes request, Done done);
  void update(const CallInfo& info, SharedBytes request, Done done);
  void list(const CallInfo& info, SharedBytes request, Done done);
  void promote(const CallInfo& info, SharedBytes request, Done done);

  /// Answers with a message whose field 2 is the list of members.
  template <class Response>
  server::Server::ApplyCallback answer_list(Done done);

  Context& context_;
};

}  // namespace truss::api
