#include "renewed_tls.h"

#include <utility>

#include "truss/net/certificate_subject.h"

namespace truss::member {
namespace {

constexpr Duration kReloadInterval = std::chrono::seconds(1);
constexpr Duration kExpiryCheckInterval = std::chrono::minutes(1);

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
  if (options_.empty()) return {};  // the context is created on first use
  TRUSS_ASSIGN(const net::TlsFiles fresh, net::TlsFiles::read(files_, options_));
  return renew(fresh);
}

std::shared_ptr<const net::TlsContext> RenewedTls::current() {
  const std::lock_guard lock(mutex_);
  if (context_ == nullptr) context_ = net::TlsContext::make({}, options_).value_or(nullptr);
  return context_;
}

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
  list(uses_.certificate, options_.cert_file, fresh.certificate);
  // A CA that is no longer in the file has been retired, so its expiry needs no warning.
  list(uses_.authorities, options_.ca_file, fresh.authorities);
  seen_ = fresh;
  used_ = std::move(next);
  const std::lock_guard lock(mutex_);
  context_ = std::move(context);
  return {};
}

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
  std::string error = status ? std::string() : std::move(status).error().message;
  if (error != last_error_ && !error.empty()) {
    logger_.warn("failed to reload TLS files; still using the previous certificates",
                 {{"error", std::string_view(error)}});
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
