#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "truss/common/url.h"

namespace truss::net {

/// Splits an address such as `[::1]:2379` into the host `::1` and the port `2379`. The port is
/// empty if the address has none.
inline std::pair<std::string, std::string> split_address(const std::string& address) {
  const HostPort parts = split_host_port(address);
  return {std::string(parts.host), std::string(parts.port.value_or(""))};
}

/// Parses a port number. Returns nullopt unless `text` is a number from 0 to 65535. As in Go, an
/// empty string means 0.
inline std::optional<std::uint16_t> port_number(const std::string& text) {
  return parse_port(text.empty() ? "0" : text);
}

}  // namespace truss::net
