#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/file_system.h"

namespace truss::net {

/// Whom a certificate is for: its subject alternative names.
struct CertificateNames {
  std::vector<std::string> hosts;      ///< names, also with a star as first label
  std::vector<std::string> addresses;  ///< `127.0.0.1`, `::1`
};

enum class TlsVersion : std::uint8_t { kDefault, k12, k13 };

/// Whom one end of TLS connections trusts, and as whom it shows itself. Files are PEM.
struct TlsOptions {
  std::string ca_file = {};  ///< authorities of the other end; empty: the system's
  /// Ours, followed by those between it and its authority; and its key. Both or neither.
  std::string cert_file = {};
  std::string key_file = {};
  /// Host that a server's certificate must name; empty: the one that is dialled.
  std::string server_name = {};
  bool skip_verify = false;  ///< take any certificate of a server
  /// Servers: refuse clients that show no certificate of the authorities.
  bool demand_certificate = false;
  /// Servers: revoked certificates, PEM or DER; their serial numbers are refused, whoever signed.
  std::string crl_file = {};
  /// The other end's certificate must have one of these common names, or be for one of these
  /// hosts. Empty: any will do. Not both.
  std::vector<std::string> allowed_common_names = {};
  std::vector<std::string> allowed_hosts = {};
  /// Go's names, of TLS 1.2; empty: what OpenSSL thinks good. Those of TLS 1.3 are always on.
  std::vector<std::string> cipher_suites = {};
  TlsVersion least = TlsVersion::kDefault;     ///< 1.2
  TlsVersion greatest = TlsVersion::kDefault;  ///< 1.3
  bool http1_only = false;                     ///< servers: don't agree on HTTP/2

  bool empty() const {
    return ca_file.empty() && cert_file.empty() && key_file.empty() && server_name.empty();
  }
};

/// What the files of TlsOptions say.
struct TlsFiles {
  std::string authorities;
  std::string certificate;
  std::string key;
  std::string revoked;

  /// Errors: those of reading, as Go words them: `open ca.pem: no such file or directory`.
  [[nodiscard]] static Result<TlsFiles> read(FileSystem& files, const TlsOptions& options);
  bool operator==(const TlsFiles&) const = default;
};

/// Certificates, keys and rules of TLS connections (1.2 or later), loaded once for any number of
/// them, of either end.
///
/// Thread: any; immutable.
class TlsContext {
 public:
  /// Errors: kInvalidArgument, naming the file, for what is no certificate or key, and for one
  /// without the other.
  [[nodiscard]] static Result<std::shared_ptr<const TlsContext>> make(const TlsFiles& files,
                                                                      const TlsOptions& options);
  /// Reads the files and calls make(). If `files` is a PosixFileSystem, a client reads them again
  /// for each new connection, and so uses renewed certificates. `files` need not outlive the call.
  [[nodiscard]] static Result<std::shared_ptr<const TlsContext>> load(FileSystem& files,
                                                                      const TlsOptions& options);
  ~TlsContext();
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

  struct Impl;
  const Impl& impl() const { return *impl_; }

 private:
  explicit TlsContext(std::unique_ptr<Impl> impl);

  std::unique_ptr<Impl> impl_;
};

/// Gives the context for a new connection: certificates may have been renewed since the last.
/// Thread: any; doesn't block.
using TlsProvider = std::function<std::shared_ptr<const TlsContext>()>;

/// For who has one context for good. Null gives null.
TlsProvider always(std::shared_ptr<const TlsContext> context);

/// Go's word for a cipher suite that etcd takes. Errors: `unexpected TLS cipher suite "X"`.
[[nodiscard]] Result<> check_cipher_suite(const std::string& name);

}  // namespace truss::net
