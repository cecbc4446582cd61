#pragma once

#include <asio/io_context.hpp>
#include <vector>

#include "truss/net/resolver.h"

namespace truss::net {

/// Sorts addresses by the main rules of RFC 6724: addresses without a route come last, and public
/// IPv6 addresses precede IPv4 addresses, which precede unique local IPv6 addresses. Sends nothing.
void sort_addresses(asio::io_context& context, std::vector<NameRecord>& addresses);

}  // namespace truss::net
