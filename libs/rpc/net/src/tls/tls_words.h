#pragma once

#include <string>

namespace truss::net {

/// Returns the text that Go's crypto/tls uses for a failed server-side handshake, because etcd
/// operators search logs for these texts. `openssl_error` is the result of ERR_peek_error().
std::string go_handshake_error(unsigned long openssl_error);

}  // namespace truss::net
