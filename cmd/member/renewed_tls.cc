#include "renewed_tls.h"

#include <utility>

#include "truss/net/certificate_subject.h"

namespace truss::member {
namespace {

constexpr Duration kBetweenLooks = std::chrono::seconds(1);

}  // namespace

RenewedTls::RenewedTls(FileSystem& files, Logger& logger, net::TlsOptions options, Check check)
    : files_(files), logger_(logger), options_(std::move(options)), check_(std::move(check)) {}

Result<> RenewedTls::load() {
  if (options_.empty()) return {};  // made when it is first needed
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
    logger_.info("authorities that left their file are trusted until a restart",
                 {{"trusted-ca-file", std::string_view(options_.ca_file)},
                  {"authorities", std::uint64_t{kept}}});
  }
  if (const std::string digest = net::weak_signature_digest(fresh.certificate); !digest.empty()) {
    logger_.warn(
        "the certificate has a weak signature, which clients that check it refuse; have it signed "
        "with SHA-256",
        {{"cert-file", std::string_view(options_.cert_file)},
         {"digest", std::string_view(digest)}});
  }
  seen_ = fresh;
  used_ = std::move(next);
  const std::lock_guard lock(mutex_);
  context_ = std::move(context);
  return {};
}

void RenewedTls::look() {
  if (options_.empty()) return;
  Result<> how = {};
  if (auto fresh = net::TlsFiles::read(files_, options_); !fresh) {
    how = Unexpected(std::move(fresh).error());
  } else if (!(*fresh == seen_)) {
    how = renew(*fresh);
    if (how) {
      logger_.info("TLS files were renewed",
                   {{"cert-file", std::string_view(options_.cert_file)},
                    {"trusted-ca-file", std::string_view(options_.ca_file)}});
    }
  }
  std::string trouble = how ? std::string() : std::move(how).error().message;
  if (trouble != last_trouble_ && !trouble.empty()) {
    logger_.warn("TLS files are no good; going on with those before",
                 {{"error", std::string_view(trouble)}});
  }
  last_trouble_ = std::move(trouble);
}

TlsRenewal::TlsRenewal(FileSystem& files, Runtime& runtime, Logger& logger)
    : files_(files),
      clock_(runtime.clock()),
      logger_(logger),
      loop_(runtime.make_executor("tls-files")) {}

TlsRenewal::~TlsRenewal() { loop_->stop(); }

Result<RenewedTls*> TlsRenewal::add(net::TlsOptions options, RenewedTls::Check check) {
  ends_.push_back(
      std::make_unique<RenewedTls>(files_, logger_, std::move(options), std::move(check)));
  TRUSS_TRY(ends_.back()->load());
  return ends_.back().get();
}

void TlsRenewal::start() {
  loop_->post_at(clock_.now() + kBetweenLooks, [this] {
    for (const auto& end : ends_) end->look();
    start();
  });
}

}  // namespace truss::member
