#include "renewed_tls.h"

#include <utility>

#include "signals.h"
#include "truss/common/pem.h"
#include "truss/net/certificate_subject.h"
#include "truss/net/revocation.h"

// RenewedTls holds one TLS context and rebuilds it when its files change. TlsRenewal polls all
// contexts. `seen_` holds the file contents that were last loaded successfully. `used_` adds the
// CAs ("authorities") that were removed from the file, which stay trusted until a restart, as in
// etcd.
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
  if (options_.empty()) return {};      // the context is created on first use
  const EndAtStopSignal interruptible;  // A file can be a pipe.
  TRUSS_ASSIGN(const net::TlsFiles fresh, net::TlsFiles::read(files_, options_));
  return renew(fresh);
}

std::shared_ptr<const net::TlsContext> RenewedTls::current() {
  const std::lock_guard lock(mutex_);
  if (context_ == nullptr) context_ = net::TlsContext::make({}, options_).value_or(nullptr);
  return context_;
}

// Builds a context from `fresh` and makes it the current one. On an error, nothing changes.
Result<> RenewedTls::renew(const net::TlsFiles& fresh) {
  if (check_) TRUSS_TRY(check_(fresh));
  net::TlsFiles next = fresh;
  const std::size_t kept = next.keep_authorities(used_);
  TRUSS_ASSIGN(auto context, net::TlsContext::make(next, options_));
  if (kept > 0) {
    logger_.info(
        "CA certificates that were removed from the trusted CA file stay trusted until the next "
        "restart",
        {{"trusted-ca-file", std::string_view(options_.ca_file)},
         {"authorities", std::uint64_t{kept}}});
  }
  if (const std::string digest = net::weak_signature_digest(fresh.certificate); !digest.empty()) {
    logger_.warn(
        "the certificate has a weak signature, so clients will reject it during verification; "
        "reissue the certificate with SHA-256",
        {{"cert-file", std::string_view(options_.cert_file)},
         {"digest", std::string_view(digest)}});
  }
  warn_of_skipped_pem(logger_, options_.cert_file, fresh.certificate);
  warn_of_skipped_pem(logger_, options_.ca_file, fresh.authorities);
  list(uses_.certificate, options_.cert_file, fresh.certificate);
  // A CA that is no longer in the file has been retired, so its expiry needs no warning.
  list(uses_.authorities, options_.ca_file, fresh.authorities);
  seen_ = fresh;
  used_ = std::move(next);
  const std::lock_guard lock(mutex_);
  context_ = std::move(context);
  return {};
}

// Records the certificates of one file for the expiry warnings.
void RenewedTls::list(const std::string& use, const std::string& file, const std::string& pem) {
  if (!use.empty() && !file.empty()) expiry_.replace(use, net::list_certificates(use, file, pem));
}

void RenewedTls::reload_if_changed() {
  if (options_.empty()) return;
  Result<> status = {};
  if (auto fresh = net::TlsFiles::read(files_, options_); !fresh) {
    status = Unexpected(std::move(fresh).error());
  } else if (!(*fresh == seen_)) {
    status = renew(*fresh);
    if (status) {
      logger_.info("reloaded TLS files", {{"cert-file", std::string_view(options_.cert_file)},
                                          {"trusted-ca-file", std::string_view(options_.ca_file)}});
    }
  }
  const char* message = "failed to reload TLS files; still using the previous certificates";
  // A revocation must not wait until all files are usable again. If this reload or the previous one
  // failed, the revocation list is therefore reloaded separately.
  if (!options_.crl_file.empty() && (!status || !last_error_.empty())) {
    if (auto revoked = net::reload_revocations(*current(), files_, options_.crl_file); !revoked) {
      message =
          "failed to reload the certificate revocation list; rejecting new connections until "
          "the file is corrected";
      status = std::move(revoked);
    }
  }
  std::string error = status ? std::string() : std::move(status).error().message;
  if (error != last_error_ && !error.empty()) {
    logger_.warn(message, {{"error", std::string_view(error)}});
  }
  last_error_ = std::move(error);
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
