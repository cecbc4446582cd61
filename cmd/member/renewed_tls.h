#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "certificate_expiry.h"
#include "truss/common/executor.h"
#include "truss/common/file_system.h"
#include "truss/common/log.h"
#include "truss/net/tls.h"

namespace truss::member {

/// The names under which the files of a TLS context appear in the list of loaded certificates. A
/// file with an empty name is not listed.
struct CertificateUses {
  std::string certificate;
  std::string authorities;
};

/// A TLS context that is reloaded when its certificate, key or CA files change. While the files are
/// invalid, the previous context stays in use. An added CA is trusted immediately. As in etcd, a
/// removed CA stays trusted until the member restarts.
class RenewedTls {
 public:
  /// An extra validation of files that are otherwise usable for TLS. Null accepts all files.
  using Check = std::function<Result<>(const net::TlsFiles&)>;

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
  Result<> renew(const net::TlsFiles& fresh);
  void list(const std::string& use, const std::string& file, const std::string& pem);

  FileSystem& files_;
  Logger& logger_;
  CertificateExpiry& expiry_;
  const net::TlsOptions options_;
  const CertificateUses uses_;
  const Check check_;
  net::TlsFiles seen_;      ///< the file contents that were last loaded successfully
  net::TlsFiles used_;      ///< includes CAs that were removed from the file
  std::string last_error_;  ///< the last error, so that it is logged only once

  std::mutex mutex_;
  std::shared_ptr<const net::TlsContext> context_;  ///< guarded by `mutex_`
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
