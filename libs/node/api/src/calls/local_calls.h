#pragma once

#include <functional>
#include <string_view>
#include <utility>

#include "calls/context.h"
#include "calls/method.h"
#include "codec/proto_bytes.h"

namespace truss::api {

/// Lets a composite service (Lock, Election) call other services with its caller's permissions.
/// These calls are not counted in metrics. An error keeps its message but gets the code Unknown,
/// because etcd's services make these calls through a client whose errors are not gRPC statuses.
///
/// Thread: any. Responses are delivered on the watch executor.
class LocalCalls {
 public:
  LocalCalls(const Context& context, const MethodTable& methods, CallInfo info)
      : context_(context), methods_(methods), info_(std::move(info)) {}

  /// Makes the following calls take effect even if the client has left.
  void outlive_client() { info_.requester = {}; }

  /// Calls `then(Result<Response>)` once.
  template <class Response, class Request, class Then>
  void call(std::string_view path, const Request& request, Then then) const {
    ask(path, serialize(request), [then = std::move(then)](Result<SharedBytes> answer) mutable {
      if (!answer) return then(Result<Response>(Unexpected(std::move(answer).error())));
      then(Result<Response>(parse<Response>(answer->view())));
    });
  }

 private:
  void ask(std::string_view path, SharedBytes request, Done done) const;

  const Context& context_;
  const MethodTable& methods_;
  CallInfo info_;
};

}  // namespace truss::api
