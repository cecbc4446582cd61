#pragma once

#include <openssl/ssl.h>

#include <set>
#include <string>
#include <vector>

#include "tls/openssl_ptr.h"
#include "truss/net/tls.h"

namespace truss::net {

struct TlsContext::Impl {
  OpensslPtr<SSL_CTX, SSL_CTX_free> ssl;
  std::string server_name;
  bool skip_verify = false;
  bool demand_certificate = false;
  bool has_certificate = false;
  std::set<std::string> revoked;  ///< serial numbers, in hex
  std::vector<std::string> allowed_common_names;
  std::vector<std::string> allowed_hosts;
  bool http1_only = false;
  /// OpenSSL's default security callback, which decides whether keys and digests are strong enough.
  int (*usual_security)(const SSL*, const SSL_CTX*, int, int, int, void*, void*) = nullptr;
};

}  // namespace truss::net
