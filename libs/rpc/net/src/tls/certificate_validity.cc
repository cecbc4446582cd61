#include "truss/net/certificate_validity.h"

#include <algorithm>
#include <array>
#include <ctime>
#include <set>
#include <utility>

#include "tls/tls_files.h"
#include "truss/common/format.h"

namespace truss::net {
namespace {

constexpr std::chrono::seconds kExpirySoon = std::chrono::days(30);
constexpr std::chrono::seconds kExpiryImminent = std::chrono::days(7);
constexpr std::size_t kListedSubjectBytes = 256;
constexpr std::size_t kListedSerialDigits = 64;

/// A malformed time becomes the year 1970, because verification rejects such a certificate too.
CertificateTime certificate_time(const ASN1_TIME* time) {
  std::tm parts{};
  if (ASN1_TIME_to_tm(time, &parts) != 1) return {};
  return CertificateTime(std::chrono::seconds(::timegm(&parts)));
}

std::string listed_subject(const X509& certificate) {
  constexpr unsigned long kUtf8 = XN_FLAG_RFC2253 & ~ASN1_STRFLGS_ESC_MSB;
  const OpensslPtr<BIO, BIO_free_all> out(BIO_new(BIO_s_mem()));
  if (X509_NAME_print_ex(out.get(), X509_get_subject_name(&certificate), 0, kUtf8) <= 0) return {};
  char* text = nullptr;
  const auto size = static_cast<std::size_t>(BIO_get_mem_data(out.get(), &text));
  return {text, std::min(size, kListedSubjectBytes)};
}

}  // namespace

std::chrono::seconds LoadedCertificate::time_left(WallTime now) const {
  return not_after - std::chrono::floor<std::chrono::seconds>(now);
}

ExpiryStage LoadedCertificate::stage(WallTime now) const {
  const std::chrono::seconds left = time_left(now);
  const std::chrono::seconds lifetime = not_after - not_before;
  if (left.count() <= 0) return ExpiryStage::kExpired;
  if (left < std::min(kExpiryImminent, lifetime / 20)) return ExpiryStage::kImminent;
  return left < std::min(kExpirySoon, lifetime / 5) ? ExpiryStage::kSoon : ExpiryStage::kDistant;
}

std::string LoadedCertificate::expiry_text() const { return format_utc(not_after); }

std::vector<LoadedCertificate> list_certificates(const std::string& use, const std::string& file,
                                                 const std::string& pem) {
  const auto parsed = parse_authorities(pem, file);
  if (!parsed) return {};
  std::vector<LoadedCertificate> all;
  for (const Certificate& one : *parsed) {
    all.push_back({use, file, listed_subject(*one),
                   serial_of(X509_get0_serialNumber(one.get())).substr(0, kListedSerialDigits),
                   certificate_time(X509_get0_notBefore(one.get())),
                   certificate_time(X509_get0_notAfter(one.get()))});
  }
  std::ranges::stable_sort(all, {}, &LoadedCertificate::not_after);
  std::set<std::pair<std::string, std::string>> seen;
  std::vector<LoadedCertificate> distinct;
  for (LoadedCertificate& one : all) {
    if (seen.emplace(one.subject, one.serial).second) distinct.push_back(std::move(one));
  }
  return distinct;
}

}  // namespace truss::net
