#pragma once

#include <openssl/ssl.h>

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tls/openssl_ptr.h"
#include "tls/tls_lineage.h"
#include "tls/tls_source.h"
#include "truss/net/tls.h"

namespace truss::net {

struct TlsContext::Impl {
  /// Returns the first of `serials` that the revocation list has.
  std::optional<std::string> first_revoked(const std::vector<std::string>& serials) const;

  OpensslPtr<SSL_CTX, SSL_CTX_free> ssl;
  std::string server_name;
  bool skip_verify = false;
  bool demand_certificate = false;
  bool has_certificate = false;
  /// The revoked serial numbers, in hex; nullopt if there is no revocation list.
  std::optional<std::set<std::string>> revoked;
  std::vector<std::string> allowed_common_names;
  std::vector<std::string> allowed_hosts;
  bool http1_only = false;
  /// OpenSSL's default security callback, which decides whether keys and digests are strong enough.
  int (*usual_security)(const SSL*, const SSL_CTX*, int, int, int, void*, void*) = nullptr;
  /// A TlsReloader replaces it in the contexts that it makes, before it publishes them.
  mutable std::shared_ptr<TlsLineage> lineage = std::make_shared<TlsLineage>();
  std::unique_ptr<TlsSource> source;  ///< null if the context cannot be renewed
};

}  // namespace truss::net
