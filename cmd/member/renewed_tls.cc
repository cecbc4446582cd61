#include "renewed_tls.h"

#include <utility>

#include "signals.h"
#include "truss/common/pem.h"
#include "truss/net/certificate_subject.h"
#include "truss/net/tls_renewal.h"

// RenewedTls holds one TLS context, and logs what its net::TlsReloader finds. TlsRenewal polls all
// contexts.
namespace truss::member {
namespace {

constexpr Duration kReloadInterval = std::chrono::seconds(1);
constexpr Duration kExpiryCheckInterval = std::chrono::minutes(1);

void warn_of_skipped_pem(Logger& logger, const std::string& path, const std::string& text) {
  const std::string skipped = decode_pem(text).skipped;
  if (skipped.empty()) return;
  logger.warn("ignored a malformed part of a PEM file, as etcd does",
              {{"path", std::string_view(path)}, {"reason", std::string_view(skipped)}});
}

}  // namespace

RenewedTls::RenewedTls(FileSystem& files, Logger& logger, CertificateExpiry& expiry,
                       net::TlsOptions options, CertificateUses uses, Check check)
    : files_(files),
      logger_(logger),
      expiry_(expiry),
      options_(std::move(options)),
      uses_(std::move(uses)),
      check_(std::move(check)) {}

Result<> RenewedTls::load() {
  if (options_.empty() && options_.crl_file.empty()) return {};  // created on first use
  const EndAtStopSignal interruptible;                           // A file can be a pipe.
  TRUSS_ASSIGN(const net::TlsFiles contents, net::TlsFiles::read(files_, options_));
  if (check_) TRUSS_TRY(check_(contents));
  TRUSS_ASSIGN(auto context, net::TlsContext::make(contents, options_));
  reloader_.emplace(*context, contents, options_,
                    net::TlsReloader::UnusableTrust::kRejectCertificates, check_);
  report(contents);
  const std::lock_guard lock(mutex_);
  context_ = std::move(context);
  return {};
}

std::shared_ptr<const net::TlsContext> RenewedTls::current() {
  const std::lock_guard lock(mutex_);
  if (context_ == nullptr) context_ = net::TlsContext::make({}, options_).value_or(nullptr);
  return context_ == nullptr ? nullptr : net::renewed(context_).context;
}

// Warns about flaws in the files that are in use, and lists their certificates.
void RenewedTls::report(const net::TlsFiles& contents) {
  if (const std::string digest = net::weak_signature_digest(contents.certificate);
      !digest.empty()) {
    logger_.warn(
        "the certificate has a weak signature, so clients will reject it during verification; "
        "reissue the certificate with SHA-256",
        {{"cert-file", std::string_view(options_.cert_file)},
         {"digest", std::string_view(digest)}});
  }
  warn_of_skipped_pem(logger_, options_.cert_file, contents.certificate);
  warn_of_skipped_pem(logger_, options_.ca_file, contents.authorities);
  list(uses_.certificate, options_.cert_file, contents.certificate);
  list(uses_.authorities, options_.ca_file, contents.authorities);
}

// Records the certificates of one file for the expiry warnings.
void RenewedTls::list(const std::string& use, const std::string& file, const std::string& pem) {
  if (!use.empty() && !file.empty()) expiry_.replace(use, net::list_certificates(use, file, pem));
}

void RenewedTls::reload_if_changed() {
  if (!reloader_ || !reloader_->reload(files_)) return;
  report(reloader_->contents());
  const net::TlsFileStatus& status = reloader_->status();
  warn_of(status.certificate, "failed to reload TLS files; still using the previous certificates");
  warn_of(status.authorities,
          "failed to reload the trusted CA file; rejecting new connections until the file is "
          "corrected");
  warn_of(status.revocations,
          "failed to reload the certificate revocation list; rejecting new connections until "
          "the file is corrected");
  if (!status.all()) return;
  logger_.info("reloaded TLS files", {{"cert-file", std::string_view(options_.cert_file)},
                                      {"trusted-ca-file", std::string_view(options_.ca_file)}});
}

void RenewedTls::warn_of(const Result<>& status, std::string_view message) {
  if (!status) logger_.warn(message, {{"error", std::string_view(status.error().message)}});
}

TlsRenewal::TlsRenewal(FileSystem& files, Runtime& runtime, Logger& logger)
    : files_(files),
      clock_(runtime.clock()),
      logger_(logger),
      loop_(runtime.make_executor("tls-files")) {}

TlsRenewal::~TlsRenewal() { loop_->stop(); }

Result<RenewedTls*> TlsRenewal::add(net::TlsOptions options, CertificateUses uses,
                                    RenewedTls::Check check) {
  contexts_.push_back(std::make_unique<RenewedTls>(files_, logger_, expiry_, std::move(options),
                                                   std::move(uses), std::move(check)));
  TRUSS_TRY(contexts_.back()->load());
  return contexts_.back().get();
}

void TlsRenewal::start() {
  schedule_reload();
  if (!expiry_.certificates().empty()) schedule_expiry_check();
}

void TlsRenewal::schedule_expiry_check() {
  loop_->post_at(clock_.now() + kExpiryCheckInterval, [this] {
    expiry_.warn();
    schedule_expiry_check();
  });
}

void TlsRenewal::schedule_reload() {
  loop_->post_at(clock_.now() + kReloadInterval, [this] {
    for (const auto& context : contexts_) context->reload_if_changed();
    schedule_reload();
  });
}

}  // namespace truss::member
