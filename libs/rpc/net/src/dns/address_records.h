#pragma once

#include <vector>

#include "truss/common/bytes.h"
#include "truss/net/resolver.h"

namespace truss::net {

/// Returns the addresses of `family` (AF_INET or AF_INET6) in the answer section of a DNS response.
/// As in Go's resolver, the order and the owner names of the records do not matter. Reading stops
/// at the first incomplete record.
std::vector<NameRecord> address_records(int family, ByteView response);

}  // namespace truss::net
