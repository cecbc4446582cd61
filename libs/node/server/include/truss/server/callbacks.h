#pragma once

#include <absl/functional/any_invocable.h>

#include "truss/apply/response.h"
#include "truss/common/error.h"
#include "truss/server/requester.h"
#include "truss/server/vocabulary.h"

namespace truss::server {

/// Receives the result of a request to the server. The callback runs once, on a server thread, or
/// inside the call if the result is known immediately. It must not block or call Server::stop().
template <class T>
using ResponseCallback = absl::AnyInvocable<void(Result<T>)>;
using ApplyCallback = ResponseCallback<ApplyResponse>;
using DoneCallback = ResponseCallback<void>;

}  // namespace truss::server
