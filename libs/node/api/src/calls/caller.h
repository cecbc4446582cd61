#pragma once

#include <array>
#include <memory>
#include <string>
#include <string_view>

namespace truss::api {

/// Logs show at most this many bytes of a name that a client chose.
inline constexpr std::size_t kMaxLoggedName = 256;

/// Where a call comes from, for accounting and logs. It grants no permission. The views stay valid
/// in every copy, and a copy allocates nothing. A name is empty if it is unknown.
struct Caller {
  std::string_view address;      ///< `127.0.0.1:40112`, `[::1]:40112`, or `@` for a Unix socket
  std::string_view certificate;  ///< see net::CallContext::certificate_name()
  std::string_view user_agent;
  std::shared_ptr<const void> storage;  ///< owns the bytes of the views
  bool opens_connection = false;        ///< the call is the first one on its connection
  std::string_view forwarded_for = {};  ///< an encoded ForwardedFor, which is not verified

  /// Returns a caller that owns copies of the names, truncated to a size that is fit for a log.
  static Caller copy_of(std::string_view address, std::string_view certificate,
                        std::string_view user_agent) {
    const auto names = std::make_shared<const std::array<std::string, 3>>(
        std::array{std::string(address), std::string(certificate.substr(0, kMaxLoggedName)),
                   std::string(user_agent.substr(0, kMaxLoggedName))});
    return {(*names)[0], (*names)[1], (*names)[2], names};
  }

  /// Returns the address without its port.
  std::string_view host() const { return address.substr(0, address.rfind(':')); }
};

}  // namespace truss::api
