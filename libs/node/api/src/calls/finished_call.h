#pragma once

#include "calls/method.h"

namespace truss::api {

/// What logs show of a call. All views are valid only while the call is being logged.
struct FinishedCall {
  const Method& method;
  const Caller& caller;
  std::string_view user;
  ByteView request;  ///< canonical; empty if the request was malformed
  RequestKind kind = RequestKind::kOther;
  ByteView response = {};        ///< empty for a failed call and for a stream
  const Error* error = nullptr;  ///< null if the call succeeded
  Duration took{0};
  std::uint64_t bytes_in = 0;
  std::uint64_t bytes_out = 0;
  const Method* on_behalf_of = nullptr;  ///< the Lock or Election call that made this one
};

}  // namespace truss::api
