#pragma once

#include "options.h"

namespace truss::member {

/// Sets the TLS options for https URLs. The listen URLs in `out` must already be set. Invalid
/// values fail with etcd's messages.
Result<> set_tls(Settings& settings, Options& out);

}  // namespace truss::member
