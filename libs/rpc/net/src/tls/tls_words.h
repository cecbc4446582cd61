#pragma once

#include <string>

namespace truss::net {

/// What Go's crypto/tls says of a handshake that a server ended, or saw ended: who runs etcd
/// searches the log by it. `openssl_error`: of ERR_peek_error().
std::string go_handshake_error(unsigned long openssl_error);

}  // namespace truss::net
