#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "truss/common/executor.h"
#include "truss/common/file_system.h"
#include "truss/common/log.h"
#include "truss/net/tls.h"

namespace truss::member {

/// One end's certificates and authorities, as they are renewed. While the files are no good, those
/// before stay. An authority that leaves its file is trusted until the member restarts, as with
/// etcd; one that comes counts at once.
class RenewedTls {
 public:
  /// Says why files are no good for this end, though TLS would work with them. Null: all are.
  using Check = std::function<Result<>(const net::TlsFiles&)>;

  /// `files` and `logger` are borrowed.
  RenewedTls(FileSystem& files, Logger& logger, net::TlsOptions options, Check check = nullptr);

  /// Before anything else. Errors: those of TlsContext::load.
  Result<> load();
  /// Looks whether the files have changed. Thread: one.
  void look();
  /// After load(). Thread: any.
  std::shared_ptr<const net::TlsContext> current();

 private:
  Result<> renew(const net::TlsFiles& fresh);

  FileSystem& files_;
  Logger& logger_;
  const net::TlsOptions options_;
  const Check check_;
  net::TlsFiles seen_;
  net::TlsFiles used_;        ///< with the authorities that have left their file
  std::string last_trouble_;  ///< logged once

  std::mutex mutex_;
  std::shared_ptr<const net::TlsContext> context_;  ///< guarded by `mutex_`
};

/// The ends of one program: their files are looked at every second, on a thread of its own.
class TlsRenewal {
 public:
  /// All borrowed.
  TlsRenewal(FileSystem& files, Runtime& runtime, Logger& logger);
  ~TlsRenewal();
  TlsRenewal(const TlsRenewal&) = delete;
  TlsRenewal& operator=(const TlsRenewal&) = delete;

  /// One end more, loaded; it lives as long as this. Before start(). Errors: as RenewedTls::load().
  Result<RenewedTls*> add(net::TlsOptions options, RenewedTls::Check check = nullptr);
  void start();

 private:
  FileSystem& files_;
  Clock& clock_;
  Logger& logger_;
  std::vector<std::unique_ptr<RenewedTls>> ends_;
  std::unique_ptr<Executor> loop_;
};

}  // namespace truss::member
