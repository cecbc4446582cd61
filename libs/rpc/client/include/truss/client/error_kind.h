#pragma once

#include <cstdint>

#include "truss/common/error.h"

namespace truss::client {

/// The errors of etcd's API that callers handle individually. Their status codes cannot tell them
/// apart, and differ between etcd's releases.
enum class ErrorKind : std::uint8_t {
  kOther,
  kAuthNotEnabled,
  kNoUser,      ///< The request has no user name, although authentication is enabled.
  kStaleToken,  ///< The token is unknown, expired, or older than a change of users or roles.
  kPermissionDenied,
  kUserOrRoleNotFound,
  kCompacted,
  kFutureRevision,
  kTooLarge,  ///< The request has too many bytes or operations.
  kNoLeader,
  kTimedOut,  ///< The member's own timeout expired, for a reason that it does not know.
  kUnsupportedByLearner,
  kMemberNotFound,
  kMemberNotLearner,
  kPeerUrlsExist,
  kTooFewStartedMembers,
  kTooManyLearners,
  kLeaseExists,
};

/// Classifies an error that a member returned. Context that was put before the member's message
/// does not affect the result. No other code compares the texts of etcd's errors.
ErrorKind kind_of(const Error& error);

/// Returns whether `result` is an error of this kind.
template <class T>
bool failed_with(const Result<T>& result, ErrorKind kind) {
  return !result && kind_of(result.error()) == kind;
}

/// Returns whether the connection failed. A member that responds with kUnavailable is not such a
/// failure, if the message is one of etcd's.
bool is_transport_error(const Error& error);

}  // namespace truss::client
