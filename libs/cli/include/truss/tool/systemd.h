#pragma once

#include <cstdint>
#include <string_view>

namespace truss::tool {

enum class NotifyResult : std::uint8_t {
  kSent,
  kTryAgain,  ///< systemd's queue is full, or the process lacks memory or file descriptors
  kFailed,
};

/// Sends `state`, such as `READY=1`, to systemd without blocking. Thread: any.
/// \param path  the value of NOTIFY_SOCKET; a leading `@` selects the abstract namespace
NotifyResult notify_systemd(std::string_view path, std::string_view state);

}  // namespace truss::tool
