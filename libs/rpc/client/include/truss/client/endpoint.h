#pragma once

#include <optional>
#include <string>
#include <string_view>

/// End points in the forms that etcd's client takes.
namespace truss::client {

/// What net::Channel dials: `host:port` of `http://host:port/`, and `unix:PATH` of `unix:PATH`,
/// `unix://PATH` and the same with `unixs`.
std::string dial_address(std::string_view endpoint);

/// True for `https` and `unixs`, false for `http`; nullopt where the options decide.
std::optional<bool> scheme_wants_tls(std::string_view endpoint);

}  // namespace truss::client
