#include "certificate_expiry.h"

#include <utility>

namespace truss::member {
namespace {

Duration expiry_warning_interval(net::ExpiryStage stage) {
  return std::chrono::hours(stage == net::ExpiryStage::kSoon ? 24 : 1);
}

void log_expiry(Logger& logger, const std::vector<net::LoadedCertificate>& due, WallTime now) {
  const net::LoadedCertificate& first = due.front();
  const bool expired = first.stage(now) == net::ExpiryStage::kExpired;
  const std::string expiry = first.expiry_text();
  logger.log(expired ? LogLevel::kError : LogLevel::kWarn,
             expired ? "a certificate has expired, so new connections that depend on it fail; "
                       "replace it (see docs/guides/rotate-certificates.md)"
                     : "a certificate expires soon; replace it (see "
                       "docs/guides/rotate-certificates.md)",
             {{"file", std::string_view(first.file)},
              {"subject", std::string_view(first.subject)},
              {"serial", std::string_view(first.serial)},
              {"not-after", std::string_view(expiry)},
              {"other-certificates", std::uint64_t{due.size() - 1}}});
}

}  // namespace

void CertificateExpiry::replace(const std::string& use,
                                std::vector<net::LoadedCertificate> certificates) {
  {
    const std::lock_guard lock(mutex_);
    by_use_[use] = std::move(certificates);
  }
  warn();
}

void CertificateExpiry::warn() {
  const WallTime now = clock_.wall();
  for (const auto& [file, due] : take_due(now)) log_expiry(logger_, due, now);
}

std::map<std::string, std::vector<net::LoadedCertificate>> CertificateExpiry::take_due(
    WallTime now) {
  const std::lock_guard lock(mutex_);
  std::map<std::string, std::vector<net::LoadedCertificate>> due;
  // The map is rebuilt, which drops the entries of certificates that are no longer loaded.
  auto earlier = std::exchange(warnings_, {});
  for (const auto& [use, certificates] : by_use_) {
    for (const net::LoadedCertificate& one : certificates) {
      const net::ExpiryStage stage = one.stage(now);
      if (stage == net::ExpiryStage::kDistant) continue;
      const Identity identity{one.file, one.subject, one.serial};
      Warning& last = warnings_.try_emplace(identity, earlier[identity]).first->second;
      if (stage <= last.stage && clock_.now() < last.repeat_at) continue;
      last = {stage, clock_.now() + expiry_warning_interval(stage)};
      due[one.file].push_back(one);
    }
  }
  return due;
}

std::vector<net::LoadedCertificate> CertificateExpiry::certificates() const {
  const std::lock_guard lock(mutex_);
  std::vector<net::LoadedCertificate> all;
  for (const auto& [use, some] : by_use_) all.insert(all.end(), some.begin(), some.end());
  return all;
}

}  // namespace truss::member
