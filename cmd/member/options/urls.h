#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "settings.h"

namespace truss::member {

/// The URLs of a flag, in etcd's normal form. Errors: kInvalidArgument naming the flag.
Result<std::vector<std::string>> urls(const Settings& settings, std::string_view name);
/// Like urls(), but also checks that each host can be listened on: an IP address or `localhost`.
Result<std::vector<std::string>> listen_urls(const Settings& settings, std::string_view name);

/// Converts a URL such as `http://127.0.0.1:2379` to a listen address. Errors: kInvalidArgument.
Result<std::string> listen_address(const std::string& url);
/// Returns the first host in `urls` that is an IP address other than loopback or `0.0.0.0`, or an
/// empty string if there is none.
std::string own_address(const std::vector<std::string>& urls);
/// True for https and unixs.
bool wants_tls(const std::string& url);

}  // namespace truss::member
