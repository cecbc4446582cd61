#pragma once

#include <openssl/ssl.h>

#include <string>
#include <vector>

#include "truss/common/error.h"

namespace truss::net {

/// Allows these alone for TLS 1.2, in this order; none: what OpenSSL thinks good. Those of TLS 1.3
/// stay as they are, as in Go.
/// Errors: kInvalidArgument, in etcd's words, for a name that Go doesn't know; for none that
/// OpenSSL has.
Result<> set_cipher_suites(SSL_CTX* ssl, const std::vector<std::string>& names);

}  // namespace truss::net
