#pragma once

#include <functional>
#include <string_view>
#include <utility>

#include "calls/context.h"
#include "calls/method.h"
#include "codec/proto_bytes.h"

namespace truss::api {

/// Calls of services that are made of others (Lock, Election), with the rights of who called them.
/// Not counted in metrics. What fails keeps its text and loses its code: etcd's services call it as
/// clients do, whose errors gRPC knows nothing of.
///
/// Thread: any. Answers come on the watch executor.
class LocalCalls {
 public:
  LocalCalls(const Context& context, const MethodTable& methods, CallInfo info)
      : context_(context), methods_(methods), info_(std::move(info)) {}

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
  const CallInfo info_;
};

}  // namespace truss::api
