#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

/// Splits URLs and addresses into their parts. These functions accept any text and return views of
/// it. Each caller applies its own rules to the parts, because etcd's rules differ by context.
namespace truss {

/// The parts of an address such as `db.example:2379` or `[::1]:2379`.
struct HostPort {
  std::string_view host;                 ///< without the brackets of an IPv6 address
  std::optional<std::string_view> port;  ///< nullopt if no colon follows the host
  /// The host contains a colon but has no brackets, so the split at the last colon is a guess.
  bool ambiguous = false;
};

/// Splits an address at the last colon that is not inside brackets.
HostPort split_host_port(std::string_view address);

/// Parses a decimal number from 0 to 65535. Returns nullopt for any other text.
std::optional<std::uint16_t> parse_port(std::string_view text);

/// The parts of a URL such as `https://user@db.example:2379/path?query`.
struct UrlParts {
  std::string_view scheme;     ///< empty if the text contains no `://`
  std::string_view rest;       ///< everything after `://`, or the whole text if there is no scheme
  std::string_view authority;  ///< the part of `rest` before the first `/`, `?` or `#`
  std::string_view path;       ///< the remainder of `rest`, including any query and fragment

  bool is_http() const { return scheme == "http" || scheme == "https"; }
  bool is_unix() const { return scheme == "unix" || scheme == "unixs"; }
  bool is_tls() const { return scheme == "https" || scheme == "unixs"; }
  HostPort host_port() const { return split_host_port(authority); }
  /// Whether `rest` is exactly a host and a valid port, which is the form of a peer URL.
  bool is_host_and_port() const;
};

/// Splits a URL. The scheme is case-sensitive, so pass text from users through tidy_url() first.
UrlParts split_url(std::string_view text);

}  // namespace truss
