#pragma once

#include <cstdint>
#include <string_view>

#include "truss/common/clock.h"
#include "truss/common/error.h"

namespace truss::client {

/// Which members may get a request, and whether it may be sent again.
enum class Route : std::uint8_t {
  kOnce,        ///< A write. It is sent again only if it certainly had no effect.
  kRepeatable,  ///< A linearizable read, or a write whose second copy cannot change anything.
  kLocal,       ///< A read that a learner or a member without a leader may serve as a last resort.
  kPinned,      ///< A request about the member that Client::endpoint() names.
};

/// Returns the route that is safe for every request of a method.
Route route_of(std::string_view path);

/// Returns whether another member, or the same one later, may succeed.
bool is_transient(const Error& error);
/// Returns whether the request certainly changed nothing.
bool had_no_effect(const Error& error);
bool may_retry(Route route, const Error& error);
/// Returns whether the request lacked only a valid token.
bool needs_login(const Error& error);
/// Marks an error for net::never_sent().
Unexpected unsent(Error error);
/// Appends the last connection error, if there is one. The error's classification does not change.
Unexpected with_cause(Error error, const std::string& cause);
/// Returns how long a connection may lack a leader, after a number of consecutive replacements that
/// have not helped: 1, 2 or 4 seconds.
Duration replacement_delay(std::uint64_t replacements);
/// Returns the pause after a number of consecutive failures: 25 ms, doubling up to 400 ms.
Duration retry_pause(std::uint64_t failures);

}  // namespace truss::client
