#pragma once

#include <string>
#include <string_view>

#include "truss/common/error.h"
#include "truss/common/log_text.h"

/// Errors that only the API layer raises, with the exact texts that clients match on.
/// Source: api/v3rpc/rpctypes/error.go.
namespace truss::api::errors {

inline Error make(Code code, const char* text) { return Error{code, text}; }

inline Error invalid_client_api_version() {
  return make(Code::kInvalidArgument, "etcdserver: invalid client api version");
}
inline Error no_leader() { return make(Code::kUnavailable, "etcdserver: no leader"); }
/// Nobody hears it: for the counters.
inline Error client_left() { return make(Code::kCanceled, "context canceled"); }
/// Only a member with a memory limit returns this. Source: its first words are etcd's
/// ErrTooManyRequests.
inline Error no_memory(std::string_view what, std::size_t bytes) {
  return {
      Code::kResourceExhausted,
      "etcdserver: too many requests: the " + std::string(what) + " needs " + size_text(bytes) +
          ", more than is free under --memory-limit; retry in a second, or use smaller requests"};
}
/// Whether the same request may be answered in a second.
inline bool is_passing(const Error& error) {
  return error.code == Code::kResourceExhausted &&
         error.message.starts_with("etcdserver: too many requests");
}

}  // namespace truss::api::errors
