#pragma once

#include <absl/functional/any_invocable.h>

#include "truss/common/error.h"
#include "truss/server/response.h"

namespace truss::server {

/// What a request to the server is answered by: runs once, on a thread of the server (or inside the
/// call, when the answer is known at once); it must not block and must not call Server::stop().
template <class T>
using AnswerCallback = absl::AnyInvocable<void(Result<T>)>;
using ApplyCallback = AnswerCallback<ApplyResponse>;
using DoneCallback = AnswerCallback<void>;

}  // namespace truss::server
