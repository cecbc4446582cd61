#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/common/clock.h"

namespace truss::net {

/// A point in time in whole seconds. Unlike WallTime, it can hold the year 9999, which certificates
/// without a planned end use.
using CertificateTime = std::chrono::sys_seconds;

/// How close a certificate is to its end. The limits for a short-lived certificate are fractions of
/// its lifetime, so that automatic renewal comes before the first warning. The alert rules in
/// packaging/monitoring use the same limits.
enum class ExpiryStage : std::uint8_t {
  kDistant,
  kSoon,      ///< less than 30 days and less than a fifth of the lifetime are left
  kImminent,  ///< less than 7 days and less than a twentieth of the lifetime are left
  kExpired,
};

/// One certificate of a PEM file. `file` and `subject` come from users and may contain any bytes.
struct LoadedCertificate {
  std::string use{};      ///< what the file is for, such as `peer` or `client_ca`
  std::string file{};     ///< the path of the file
  std::string subject{};  ///< as in RFC 2253, at most 256 bytes
  std::string serial{};   ///< hexadecimal, at most 64 digits
  CertificateTime not_before{};
  CertificateTime not_after{};

  ExpiryStage stage(WallTime now) const;
  /// Returns the time from `now` until `not_after`, which is negative after the expiry.
  std::chrono::seconds time_left(WallTime now) const;
  /// Formats `not_after` in UTC, as in `2026-01-31T12:00:00Z`.
  std::string expiry_text() const;
};

/// Returns the certificates in `pem`, the first to expire first. Of several with the same subject
/// and serial number, only the first to expire is returned. Invalid text has no certificates.
std::vector<LoadedCertificate> list_certificates(const std::string& use, const std::string& file,
                                                 const std::string& pem);

}  // namespace truss::net
