#pragma once

#include <memory>

#include "proxy/options.h"
#include "renewed_tls.h"
#include "truss/common/executor.h"
#include "truss/common/file_system.h"

namespace truss::member {

/// The TLS contexts for a proxy's client and member connections, reloaded when their files change.
class ProxyTls {
 public:
  /// All arguments are borrowed and must outlive this object.
  ProxyTls(FileSystem& files, Runtime& runtime, Logger& logger)
      : files_(files), renewal_(files, runtime, logger) {}

  /// Loads the certificates. Fails if TlsContext::load fails, or if the certificate presented to
  /// members has a common name.
  Result<> load(const GrpcProxySettings& settings);

  /// The providers for each side of the proxy. A null provider means no TLS.
  net::TlsProvider clients() const { return provider(clients_); }
  net::TlsProvider members() const { return provider(members_); }

 private:
  static net::TlsProvider provider(RenewedTls* tls);

  FileSystem& files_;
  TlsRenewal renewal_;
  RenewedTls* clients_ = nullptr;
  RenewedTls* members_ = nullptr;
};

}  // namespace truss::member
