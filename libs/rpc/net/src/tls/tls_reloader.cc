#include "truss/net/tls_reloader.h"

#include <utility>

#include "tls/tls_context.h"
#include "tls/tls_files.h"
#include "truss/common/check.h"

namespace truss::net {

TlsReloader::TlsReloader(const TlsContext& loaded, TlsFiles contents, TlsOptions options,
                         UnusableTrust unusable_trust, Check check)
    : lineage_(loaded.impl().lineage),
      options_(std::move(options)),
      unusable_trust_(unusable_trust),
      check_(std::move(check)),
      contents_(std::move(contents)),
      last_reading_{TlsFiles{{}, contents_.certificate, contents_.key, {}},
                    TlsFiles{contents_.authorities, {}, {}, {}},
                    TlsFiles{{}, {}, {}, contents_.revoked}} {}

bool TlsReloader::reload(FileSystem& files) {
  Reading reading{
      TlsFiles::read(files, {.cert_file = options_.cert_file, .key_file = options_.key_file}),
      TlsFiles::read(files, {.ca_file = options_.ca_file}),
      TlsFiles::read(files, {.crl_file = options_.crl_file})};
  if (reading == last_reading_) return false;
  status_.authorities = reading.authorities.and_then(
      [this](const TlsFiles& fresh) { return take_authorities(fresh); });
  status_.revocations = reading.revocations.and_then(
      [this](const TlsFiles& fresh) { return take_revocations(fresh); });
  status_.certificate = reading.certificate.and_then(
      [this](const TlsFiles& fresh) { return take_certificate(fresh); });
  last_reading_ = std::move(reading);

  auto context = TlsContext::make(contents_, options_);
  TRUSS_CHECK(context.has_value(), "TLS files that were usable separately are unusable together");
  (*context)->impl().lineage = lineage_;
  std::string unusable;
  if (unusable_trust_ == UnusableTrust::kRejectCertificates) {
    if (!status_.authorities) unusable = status_.authorities.error().message;
    if (!status_.revocations) unusable = status_.revocations.error().message;
  }
  lineage_->publish({*context, std::move(unusable)});
  newest_ = *std::move(context);  // The previous context must live until it has been replaced.
  return true;
}

Result<> TlsReloader::take_authorities(const TlsFiles& fresh) {
  if (!options_.ca_file.empty()) TRUSS_TRY(parse_authorities(fresh.authorities, options_.ca_file));
  contents_.authorities = fresh.authorities;
  return {};
}

Result<> TlsReloader::take_revocations(const TlsFiles& fresh) {
  if (!options_.crl_file.empty()) TRUSS_TRY(parse_revoked(fresh.revoked, options_.crl_file));
  contents_.revoked = fresh.revoked;
  return {};
}

Result<> TlsReloader::take_certificate(const TlsFiles& fresh) {
  if (fresh.certificate == contents_.certificate && fresh.key == contents_.key) return {};
  TlsFiles next = contents_;
  next.certificate = fresh.certificate;
  next.key = fresh.key;
  if (check_) TRUSS_TRY(check_(next));
  TRUSS_TRY(TlsContext::make(next, options_));
  contents_ = std::move(next);
  return {};
}

}  // namespace truss::net
