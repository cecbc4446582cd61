#pragma once

#include <memory>
#include <string_view>

namespace truss::api {

/// Where a call comes from, for accounting and logs. It grants no permission. The views stay valid
/// in every copy, and a copy allocates nothing. A name is empty if it is unknown.
struct Caller {
  std::string_view address;      ///< `127.0.0.1:40112`, `[::1]:40112`, or `@` for a Unix socket
  std::string_view certificate;  ///< the common name of the verified client certificate
  std::string_view user_agent;
  std::shared_ptr<const void> storage;  ///< owns the bytes of the views

  /// Returns the address without its port.
  std::string_view host() const { return address.substr(0, address.rfind(':')); }
};

}  // namespace truss::api
