#pragma once

#include <openssl/ssl.h>

#include <string>
#include <vector>

#include "truss/common/error.h"

namespace truss::net {

/// Restricts TLS 1.2 to the cipher suites in `names`, in that order. An empty list selects the
/// defaults. As in Go, the TLS 1.3 suites are not configurable.
/// Errors: kInvalidArgument if Go does not know one of the names (with etcd's text), or if OpenSSL
/// supports none of the suites.
Result<> set_cipher_suites(SSL_CTX* ssl, const std::vector<std::string>& names);

/// Selects Go's key exchange groups, in Go's order. The list in `openssl.cnf` could omit the
/// post-quantum group, or prefer P-384, which triples the CPU time of a handshake.
void set_key_exchange_groups(SSL_CTX* ssl);

}  // namespace truss::net
