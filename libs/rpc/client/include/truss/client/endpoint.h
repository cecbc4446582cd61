#pragma once

#include <optional>
#include <string>
#include <string_view>

/// Parses endpoints in the forms that etcd's client accepts.
namespace truss::client {

/// Returns the address for net::Channel to dial. `http://host:port/` becomes `host:port`.
/// `unix:PATH`, `unix://PATH` and their `unixs` forms become `unix:PATH`.
std::string dial_address(std::string_view endpoint);

/// Returns true for `https` and `unixs`, false for `http`, and nullopt for any other endpoint, for
/// which the client's options decide whether to use TLS.
std::optional<bool> scheme_wants_tls(std::string_view endpoint);

}  // namespace truss::client
