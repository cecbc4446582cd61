#pragma once

#include <functional>
#include <string_view>
#include <utility>

#include "calls/context.h"
#include "calls/method.h"
#include "codec/proto_bytes.h"

namespace truss::api {

/// Lets a composite service (Lock, Election) call other services with its caller's permissions.
/// These calls are not counted in metrics.
///
/// Thread: any. Responses are delivered on the watch executor.
class LocalCalls {
 public:
  LocalCalls(const Context& context, const MethodTable& methods, CallInfo info)
      : context_(context), methods_(methods), info_(std::move(info)) {}

  /// The caller, whose credentials and Requester the following calls use.
  CallInfo& info() { return info_; }

  /// Calls `then(Result<Response>)` once. An error is ready to be returned to the client.
  template <class Response, class Request, class Then>
  void call(std::string_view path, const Request& request, Then then) const {
    call_exact<Response>(path, request, [then = std::move(then)](Result<Response> answer) mutable {
      if (!answer) answer.error() = for_client(std::move(answer.error()));
      then(std::move(answer));
    });
  }

  /// Like call(), but an error keeps its code.
  template <class Response, class Request, class Then>
  void call_exact(std::string_view path, const Request& request, Then then) const {
    ask(path, serialize(request), [then = std::move(then)](Result<SharedBytes>&& answer) mutable {
      if (!answer) return then(Result<Response>(Unexpected(std::move(answer).error())));
      then(Result<Response>(parse<Response>(answer->view())));
    });
  }

  /// Gives an error the code Unknown, because etcd's services make these calls through a client
  /// whose errors are not gRPC statuses.
  static Error for_client(Error error) {
    error.code = Code::kUnknown;
    return error;
  }

 private:
  void ask(std::string_view path, SharedBytes request, Done done) const;

  const Context& context_;
  const MethodTable& methods_;
  CallInfo info_;
};

}  // namespace truss::api
