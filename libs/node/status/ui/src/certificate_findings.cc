#include "certificate_findings.h"

#include <map>

#include "units.h"

namespace truss::ui {
namespace {

constexpr std::size_t kShownCertificateBytes = 100;

/// Rounds down to the largest unit of which there are at least two.
std::string time_left_text(std::chrono::seconds left) {
  const auto seconds = static_cast<std::uint64_t>(left.count());
  if (left >= std::chrono::days(2)) return plural(seconds / 86400, "day", "days");
  if (left >= std::chrono::hours(2)) return plural(seconds / 3600, "hour", "hours");
  if (left >= std::chrono::minutes(2)) return plural(seconds / 60, "minute", "minutes");
  return plural(seconds, "second", "seconds");
}

/// The expiring certificates of one file.
struct ExpiringFile {
  const net::LoadedCertificate* first = nullptr;  ///< the first to expire
  std::uint64_t others = 0;
};

Finding certificate_finding(const ExpiringFile& file, WallTime now) {
  const net::LoadedCertificate& first = *file.first;
  const net::ExpiryStage stage = first.stage(now);
  const bool expired = stage == net::ExpiryStage::kExpired;
  const std::string when =
      expired ? "has expired" : "expires in " + time_left_text(first.time_left(now));
  std::string why = "The certificate \"" + shortened(first.subject, kShownCertificateBytes) +
                    (expired ? "\" was" : "\" is") + " valid until " + first.expiry_text() +
                    ". After that time, new connections that depend on it fail.";
  if (file.others > 0) {
    why += " The file has " + plural(file.others, "more certificate", "more certificates") +
           " to replace.";
  }
  return {
      stage == net::ExpiryStage::kSoon ? Finding::Severity::kNotice : Finding::Severity::kDanger,
      "A certificate " + when + ": " + shortened(first.file, kShownCertificateBytes),
      std::move(why),
      "Replace the certificate, or remove it from the file if it is a CA that is no longer "
      "used. The member reloads the file without a restart (see "
      "docs/guides/rotate-certificates.md).",
      {}};
}

}  // namespace

void add_expiring_certificates(const Overview& now, std::vector<Finding>& out) {
  std::map<std::string_view, ExpiringFile> files;
  for (const net::LoadedCertificate& one : now.certificates) {
    if (one.stage(now.wall_time) == net::ExpiryStage::kDistant) continue;
    const auto [file, is_new] = files.try_emplace(one.file, ExpiringFile{&one});
    // A file that has several uses is listed once for each of them.
    if (!is_new && one.use == file->second.first->use) ++file->second.others;
  }
  for (const auto& [path, file] : files) out.push_back(certificate_finding(file, now.wall_time));
}

}  // namespace truss::ui
