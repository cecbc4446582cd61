#pragma once

#include "calls/context.h"

namespace truss::api {

/// Returns the size of the largest message that a client may send.
inline std::size_t max_message_bytes(const Context& context) {
  constexpr std::size_t kFraming = 512u << 10;
  return context.server.config().max_request_bytes + kFraming;
}

}  // namespace truss::api
