#include "retry_policy.h"

#include <algorithm>
#include <array>

#include "truss/client/error_kind.h"
#include "truss/net/channel.h"

namespace truss::client {
namespace {

/// A Truss member with a local fault turns requests away with this text (api::kNotServing).
constexpr std::string_view kDrainedRefusal = "this member is not serving clients";

constexpr auto kRepeatableMethods = std::to_array<std::string_view>({
    "/etcdserverpb.KV/Range",
    "/etcdserverpb.Auth/Authenticate",
    "/etcdserverpb.Auth/AuthStatus",
    "/etcdserverpb.Auth/RoleGet",
    "/etcdserverpb.Auth/RoleList",
    "/etcdserverpb.Auth/UserGet",
    "/etcdserverpb.Auth/UserList",
    "/etcdserverpb.Lease/LeaseKeepAlive",
    "/etcdserverpb.Lease/LeaseLeases",
    "/etcdserverpb.Lease/LeaseTimeToLive",
});

/// A member makes these checks before it proposes a request.
bool is_unfit_member(const Error& error) {
  const ErrorKind kind = kind_of(error);
  return kind == ErrorKind::kNoLeader || kind == ErrorKind::kUnsupportedByLearner ||
         error.message.starts_with(kDrainedRefusal);
}

}  // namespace

Route route_of(std::string_view path) {
  if (path.starts_with("/etcdserverpb.Maintenance/")) return Route::kPinned;
  if (path == "/etcdserverpb.Cluster/MemberList") return Route::kLocal;
  return std::ranges::count(kRepeatableMethods, path) > 0 ? Route::kRepeatable : Route::kOnce;
}

bool is_transient(const Error& error) {
  switch (error.code) {
    case Code::kUnavailable:
    case Code::kDeadlineExceeded:
    case Code::kCanceled:
    case Code::kInternal:  // A proxy has reset the stream.
      return true;
    case Code::kUnknown:  // etcd passes on the errors of raft and of Go's contexts with this code.
      return kind_of(error) == ErrorKind::kOther || is_unfit_member(error);
    default:
      return is_unfit_member(error);
  }
}

bool had_no_effect(const Error& error) {
  switch (error.code) {
    case Code::kInvalidArgument:
    case Code::kNotFound:
    case Code::kAlreadyExists:
    case Code::kPermissionDenied:
    case Code::kFailedPrecondition:
    case Code::kOutOfRange:
    case Code::kUnimplemented:
    case Code::kUnauthenticated:
      return true;
    default:  // This includes kResourceExhausted: etcd applies the write that exceeds its quota.
      return net::never_sent(error) || is_unfit_member(error);
  }
}

bool may_retry(Route route, const Error& error) {
  if (route == Route::kPinned || !is_transient(error)) return false;
  return route != Route::kOnce || had_no_effect(error);
}

bool needs_login(const Error& error) {
  const ErrorKind kind = kind_of(error);
  return kind == ErrorKind::kStaleToken || kind == ErrorKind::kNoUser;
}

Unexpected unsent(Error error) {
  if (!net::never_sent(error)) error.sys_errno = EDESTADDRREQ;
  return Unexpected(std::move(error));
}

Unexpected with_cause(Error error, const std::string& cause) {
  // kind_of() reads the end of a message, and must not take the cause for the request's outcome.
  if (error.message.find(cause) == std::string::npos)
    error.message += " (last connection error: " + cause + ")";
  return Unexpected(std::move(error));
}

Duration replacement_delay(std::uint64_t replacements) {
  return std::chrono::seconds(1 << std::min<std::uint64_t>(replacements, 2));
}

Duration retry_pause(std::uint64_t failures) {
  return std::chrono::milliseconds(25 << (std::clamp<std::uint64_t>(failures, 1, 5) - 1));
}

}  // namespace truss::client
