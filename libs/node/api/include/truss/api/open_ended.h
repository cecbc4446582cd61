#pragma once

#include <algorithm>
#include <array>
#include <string_view>

namespace truss::api {

/// Whether a request to this gRPC method or HTTP path may stay open indefinitely, so that a
/// shutdown must end it instead of waiting for it. Api::end_waiting_calls() ends Lock and Campaign.
inline bool is_open_ended(std::string_view path) {
  constexpr auto kEndings = std::to_array<std::string_view>(
      {"/Watch", "/watch", "/LeaseKeepAlive", "/keepalive", "/Observe", "/observe"});
  return path.starts_with("/debug/") || std::ranges::any_of(kEndings, [path](std::string_view end) {
           return path.ends_with(end);
         });
}

}  // namespace truss::api
