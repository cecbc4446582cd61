#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "certificate_expiry.h"
#include "truss/common/executor.h"
#include "truss/common/file_system.h"
#include "truss/common/log.h"
#include "truss/net/tls_reloader.h"

namespace truss::member {

/// The names under which the files of a TLS context appear in the list of loaded certificates. A
/// file with an empty name is not listed.
struct CertificateUses {
  std::string certificate;
  std::string authorities;
};

/// A TLS context that is reloaded when its files change. While the certificate or the key is
/// unusable, the previous pair stays in use. While the CA file or the revocation list is unusable,
/// no certificate is accepted for a new connection, because any of them may have been excluded.
class RenewedTls {
 public:
  using Check = net::TlsReloader::Check;

  /// `files`, `logger` and `expiry` are borrowed.
  RenewedTls(FileSystem& files, Logger& logger, CertificateExpiry& expiry, net::TlsOptions options,
             CertificateUses uses, Check check);

  /// Loads the files. Must be called first. Errors: those of TlsContext::load.
  Result<> load();
  /// Reloads the files if they have changed. Thread: always the same one.
  void reload_if_changed();
  /// Returns the current context. Call it only after load(). Thread: any.
  std::shared_ptr<const net::TlsContext> current();

 private:
  void report(const net::TlsFiles& contents);
  void warn_of(const Result<>& status, std::string_view message);
  void list(const std::string& use, const std::string& file, const std::string& pem);

  FileSystem& files_;
  Logger& logger_;
  CertificateExpiry& expiry_;
  const net::TlsOptions options_;
  const CertificateUses uses_;
  const Check check_;
  std::optional<net::TlsReloader> reloader_;  ///< nullopt if there are no files

  std::mutex mutex_;
  std::shared_ptr<const net::TlsContext> context_;  ///< the first one; guarded by `mutex_`
};

/// Owns the TLS contexts of one program and checks their files every second, on its own thread.
/// Once a minute, it also warns about certificates that expire soon.
class TlsRenewal {
 public:
  /// All arguments are borrowed and must outlive this object.
  TlsRenewal(FileSystem& files, Runtime& runtime, Logger& logger);
  ~TlsRenewal();
  TlsRenewal(const TlsRenewal&) = delete;
  TlsRenewal& operator=(const TlsRenewal&) = delete;

  /// Adds and loads a context, which lives as long as this object. Call it before start(). Errors:
  /// those of RenewedTls::load().
  Result<RenewedTls*> add(net::TlsOptions options, CertificateUses uses,
                          RenewedTls::Check check = nullptr);
  void start();
  /// Returns the certificates in the files that were last loaded. Thread: any.
  std::vector<net::LoadedCertificate> certificates() const { return expiry_.certificates(); }

 private:
  void schedule_reload();
  void schedule_expiry_check();

  FileSystem& files_;
  Clock& clock_;
  Logger& logger_;
  CertificateExpiry expiry_{clock_, logger_};
  std::vector<std::unique_ptr<RenewedTls>> contexts_;
  std::unique_ptr<Executor> loop_;
};

}  // namespace truss::member
