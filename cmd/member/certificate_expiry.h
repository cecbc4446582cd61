#pragma once

#include <map>
#include <mutex>
#include <string>
#include <tuple>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/log.h"
#include "truss/net/certificate_validity.h"

namespace truss::member {

/// Keeps the list of loaded certificates, and warns in the log about those that expire soon.
/// Thread: any.
class CertificateExpiry {
 public:
  /// Both arguments are borrowed and must outlive this object.
  CertificateExpiry(const Clock& clock, Logger& logger) : clock_(clock), logger_(logger) {}

  /// Replaces the certificates of `use`, a role such as `peer_ca`, and logs the warnings that are
  /// due.
  void replace(const std::string& use, std::vector<net::LoadedCertificate> certificates);
  /// Logs the warnings that are due, in at most one line for each file. A certificate is due when
  /// it reaches a new stage. It is due again after a day, or after an hour from kImminent on.
  void warn();
  std::vector<net::LoadedCertificate> certificates() const;

 private:
  /// The file, the subject and the serial number. One file can have several uses.
  using Identity = std::tuple<std::string, std::string, std::string>;
  struct Warning {
    net::ExpiryStage stage = net::ExpiryStage::kDistant;
    MonoTime repeat_at{};
  };

  /// Returns the certificates that are due, by file, and records them as reported.
  std::map<std::string, std::vector<net::LoadedCertificate>> take_due(WallTime now);

  const Clock& clock_;
  Logger& logger_;

  mutable std::mutex mutex_;  // guards all below
  std::map<std::string, std::vector<net::LoadedCertificate>> by_use_;
  std::map<Identity, Warning> warnings_;
};

}  // namespace truss::member
