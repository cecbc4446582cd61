#pragma once

#include <memory>
#include <string>
#include <vector>

#include "options.h"
#include "renewed_tls.h"
#include "truss/common/executor.h"

namespace truss::member {

/// The TLS contexts for a member's client and peer connections, reloaded when their files change.
class MemberTls {
 public:
  /// All arguments are borrowed and must outlive this object.
  MemberTls(FileSystem& files, Runtime& runtime, Logger& logger)
      : files_(files), logger_(logger), renewal_(files, runtime, logger) {}

  /// Generates the requested self-signed certificates in the data directory and loads all
  /// certificates. Errors: those of TlsContext::load.
  Result<> load(const Options& options);

  /// The contexts for accepting clients and peers; null if no certificate is configured. Thread:
  /// any.
  std::shared_ptr<const net::TlsContext> clients() const { return current(clients_); }
  std::shared_ptr<const net::TlsContext> peers() const { return current(peers_); }
  /// The context for connecting to other members. It exists even if this member has no certificate.
  std::shared_ptr<const net::TlsContext> peer_calls() const { return current(peer_calls_); }
  /// The certificates in the files that were last loaded. Thread: any.
  std::vector<net::LoadedCertificate> certificates() const { return renewal_.certificates(); }

 private:
  static std::shared_ptr<const net::TlsContext> current(RenewedTls* tls) {
    return tls == nullptr ? nullptr : tls->current();
  }
  Result<> make_self_signed(net::TlsOptions& tls, const std::string& directory,
                            const std::vector<std::string>& urls, std::uint64_t years);

  FileSystem& files_;
  Logger& logger_;
  TlsRenewal renewal_;
  RenewedTls* clients_ = nullptr;
  RenewedTls* peers_ = nullptr;
  RenewedTls* peer_calls_ = nullptr;
};

}  // namespace truss::member
