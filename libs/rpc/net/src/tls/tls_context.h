#pragma once

#include <openssl/ssl.h>

#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tls/openssl_ptr.h"
#include "tls/tls_source.h"
#include "truss/net/tls.h"

namespace truss::net {

/// The revoked serial numbers, in hex, or the reason why they are unknown. Thread: any.
class Revocations {
 public:
  using Serials = Result<std::set<std::string>>;

  /// Returns null if revocation is not checked.
  std::shared_ptr<const Serials> current() const {
    const std::lock_guard lock(mutex_);
    return serials_;
  }
  void replace(Serials serials) {
    auto next = std::make_shared<const Serials>(std::move(serials));
    const std::lock_guard lock(mutex_);
    serials_.swap(next);
  }

 private:
  mutable std::mutex mutex_;
  std::shared_ptr<const Serials> serials_;
};

struct TlsContext::Impl {
  OpensslPtr<SSL_CTX, SSL_CTX_free> ssl;
  std::string server_name;
  bool skip_verify = false;
  bool demand_certificate = false;
  bool has_certificate = false;
  mutable Revocations revoked;  ///< changed by reload_revocations()
  std::vector<std::string> allowed_common_names;
  std::vector<std::string> allowed_hosts;
  bool http1_only = false;
  /// OpenSSL's default security callback, which decides whether keys and digests are strong enough.
  int (*usual_security)(const SSL*, const SSL_CTX*, int, int, int, void*, void*) = nullptr;
  std::unique_ptr<TlsSource> source;  ///< null if the context cannot be renewed
};

}  // namespace truss::net
