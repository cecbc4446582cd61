#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "truss/net/tls.h"

namespace truss::net {

class TlsLineage;

/// Says for each part of a context why its files are unusable.
struct TlsFileStatus {
  Result<> certificate;  ///< with its key
  Result<> authorities;
  Result<> revocations;

  /// Returns the first error, if there is one.
  Result<> all() const {
    return !certificate ? certificate : !authorities ? authorities : revocations;
  }
};

/// Makes a context follow its files. The certificate, the CA file and the revocation list are
/// reloaded independently, so an unusable key delays neither a revocation nor the removal of a CA.
///
/// After a reload, every handshake trusts only the CAs that are in the file, and the open
/// connections of revoked certificates are closed. renewed() returns the newest context.
///
/// Thread: one at a time.
class TlsReloader {
 public:
  /// An extra validation of a certificate and its key. Null accepts all.
  using Check = std::function<Result<>(const TlsFiles&)>;
  /// What happens while the CA file or the revocation list is unusable. Open connections stay.
  enum class UnusableTrust : std::uint8_t { kKeepPrevious, kRejectCertificates };

  /// `loaded` was made from `contents` and `options`. It may own this object.
  TlsReloader(const TlsContext& loaded, TlsFiles contents, TlsOptions options,
              UnusableTrust unusable_trust, Check check = nullptr);

  /// Reads the files, and returns whether they have changed since the previous call.
  bool reload(FileSystem& files);
  /// Returns the errors of the last reload.
  const TlsFileStatus& status() const { return status_; }
  /// Returns the last usable contents of each part.
  const TlsFiles& contents() const { return contents_; }

 private:
  /// The result of reading each part. Only the fields of that part are set.
  struct Reading {
    Result<TlsFiles> certificate;
    Result<TlsFiles> authorities;
    Result<TlsFiles> revocations;
    bool operator==(const Reading&) const = default;
  };

  Result<> take_authorities(const TlsFiles& fresh);
  Result<> take_revocations(const TlsFiles& fresh);
  Result<> take_certificate(const TlsFiles& fresh);

  const std::shared_ptr<TlsLineage> lineage_;
  const TlsOptions options_;
  const UnusableTrust unusable_trust_;
  const Check check_;
  TlsFiles contents_;
  Reading last_reading_;
  TlsFileStatus status_;
  std::shared_ptr<const TlsContext> newest_;  ///< null until the files change
};

}  // namespace truss::net
