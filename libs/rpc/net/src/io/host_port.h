#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

namespace truss::net {

/// Splits an address such as `[::1]:2379` into the host `::1` and the port `2379`. The port is
/// empty if the address has none.
inline std::pair<std::string, std::string> split_address(const std::string& address) {
  const std::size_t colon = address.rfind(':');
  std::string host = address.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  return {std::move(host), colon == std::string::npos ? "" : address.substr(colon + 1)};
}

/// Parses a port number. Returns nullopt unless `text` is a number from 0 to 65535. As in Go, an
/// empty string means 0.
inline std::optional<std::uint16_t> port_number(const std::string& text) {
  std::uint16_t port = 0;
  const char* end = text.data() + text.size();
  const auto read = std::from_chars(text.data(), end, port);
  if (text.empty() || (read.ec == std::errc() && read.ptr == end)) return port;
  return std::nullopt;
}

}  // namespace truss::net
