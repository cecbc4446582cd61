#include "tls/tls_context.h"

#include <openssl/err.h>

#include <string_view>
#include <utility>

#include "tls/cipher_suites.h"
#include "tls/sent_chain.h"
#include "tls/tls_files.h"
#include "tls/tls_stream.h"
#include "truss/common/check.h"

namespace truss::net {
namespace {

constexpr long kMaxPresentedChainBytes = 256L << 10;  // as in Go

Result<> set_trusted_cas(SSL_CTX* ssl, const TlsFiles& files, const std::string& path) {
  if (path.empty()) {
    SSL_CTX_set_default_verify_paths(ssl);
    return {};
  }
  TRUSS_ASSIGN(const auto authorities, parse_authorities(files.authorities, path));
  for (const Certificate& one : authorities) {
    X509_STORE_add_cert(SSL_CTX_get_cert_store(ssl), one.get());
    // Advertised so that clients can choose among their certificates.
    SSL_CTX_add_client_CA(ssl, one.get());
  }
  return {};
}

Result<> set_certificate(SSL_CTX* ssl, const TlsFiles& files, const TlsOptions& options) {
  TRUSS_ASSIGN(const auto chain,
               parse_certificates(files.certificate, options.cert_file,
                                  "tls: failed to find any PEM data in certificate input: "));
  const auto refused = [&](const std::string& path) {
    const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
    return fail(Code::kInvalidArgument,
                path + ": " + (reason != nullptr ? reason : "OpenSSL cannot use this file"));
  };
  if (SSL_CTX_use_certificate(ssl, chain.front().get()) != 1) return refused(options.cert_file);
  for (std::size_t i = 1; i < chain.size(); ++i) SSL_CTX_add1_chain_cert(ssl, chain[i].get());
  TRUSS_ASSIGN(const PrivateKey key, parse_private_key(files.key, options.key_file));
  if (X509_check_private_key(chain.front().get(), key.get()) != 1) {
    return fail(Code::kInvalidArgument,
                options.key_file +
                    ": tls: private key does not match public key: this is not the key for " +
                    options.cert_file);
  }
  if (SSL_CTX_use_PrivateKey(ssl, key.get()) != 1) return refused(options.key_file);
  return {};
}

/// ALPN protocol lists, in which each name follows its length.
constexpr std::string_view kBothVersions = "\x02h2\x08http/1.1";
constexpr std::string_view kHttp1 = "\x08http/1.1";

/// Selects the ALPN protocol as Go's server does. HTTP/2 is preferred, because gRPC requires it and
/// all other requests work over it too.
int choose_protocol(SSL*, const unsigned char** chosen, unsigned char* size,
                    const unsigned char* offered, unsigned offered_size, void* context) {
  const bool http1_only = static_cast<const TlsContext::Impl*>(context)->http1_only;
  const std::string_view supported = http1_only ? kHttp1 : kBothVersions;
  unsigned char* found = nullptr;
  const int how =
      SSL_select_next_proto(&found, size, reinterpret_cast<const unsigned char*>(supported.data()),
                            static_cast<unsigned>(supported.size()), offered, offered_size);
  if (how != OPENSSL_NPN_NEGOTIATED) return SSL_TLSEXT_ERR_ALERT_FATAL;
  *chosen = found;
  return SSL_TLSEXT_ERR_OK;
}

int number_of(TlsVersion version, int otherwise) {
  if (version == TlsVersion::kDefault) return otherwise;
  return version == TlsVersion::k12 ? TLS1_2_VERSION : TLS1_3_VERSION;
}

Result<> set_rules(SSL_CTX* ssl, const TlsOptions& options) {
  // Go accepts 1024-bit keys, while Debian's OpenSSL requires 2048 bits by default.
  SSL_CTX_set_security_level(ssl, 1);
  SSL_CTX_set_min_proto_version(ssl, number_of(options.least, TLS1_2_VERSION));
  SSL_CTX_set_max_proto_version(ssl, number_of(options.greatest, 0));
  TRUSS_TRY(set_cipher_suites(ssl, options.cipher_suites));
  set_key_exchange_groups(ssl);
  SSL_CTX_set_options(ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_NO_TICKET);
  SSL_CTX_set_num_tickets(ssl, 0);
  SSL_CTX_set_mode(ssl, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                            SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  const auto before_sending_certificate = [](SSL* connection, void*) {
    add_needed_intermediates(connection);
    return 1;
  };
  SSL_CTX_set_cert_cb(ssl, before_sending_certificate, nullptr);
  SSL_CTX_set_max_cert_list(ssl, kMaxPresentedChainBytes);
  SSL_CTX_set_read_ahead(ssl, 1);  // reads a record's header and body in one system call
  SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_cert_verify_callback(ssl, judge_peer_certificate, nullptr);
  return {};
}

/// Like Go, presents the local certificate even if its signature is weak, and lets the peer decide.
/// check_chain() rejects weak signatures in the peer's certificates.
void allow_own_weak_signature(TlsContext::Impl& context) {
  const auto security_callback = [](const SSL* ssl, const SSL_CTX* rules, int what, int bits,
                                    int nid, void* subject, void* data) {
    if (what == SSL_SECOP_CA_MD) return 1;
    return static_cast<TlsContext::Impl*>(data)->usual_security(ssl, rules, what, bits, nid,
                                                                subject, nullptr);
  };
  context.usual_security = SSL_CTX_get_security_callback(context.ssl.get());
  SSL_CTX_set0_security_ex_data(context.ssl.get(), &context);
  SSL_CTX_set_security_callback(context.ssl.get(), security_callback);
}

Result<> check_pair(const TlsOptions& options) {
  if (options.cert_file.empty() == options.key_file.empty()) return {};
  return fail(Code::kInvalidArgument,
              options.cert_file.empty()
                  ? "key " + options.key_file + " was given without a certificate"
                  : "certificate " + options.cert_file + " was given without a private key");
}

}  // namespace

std::optional<std::string> TlsContext::Impl::first_revoked(
    const std::vector<std::string>& serials) const {
  for (const std::string& serial : serials) {
    if (revoked && revoked->contains(serial)) return serial;
  }
  return std::nullopt;
}

Result<std::shared_ptr<const TlsContext>> TlsContext::make(const TlsFiles& files,
                                                           const TlsOptions& options) {
  TRUSS_TRY(check_pair(options));
  auto impl = std::make_unique<Impl>();
  impl->ssl.reset(SSL_CTX_new(TLS_method()));
  TRUSS_CHECK(impl->ssl != nullptr, "OpenSSL failed to create a TLS context");
  impl->server_name = options.server_name;
  impl->skip_verify = options.skip_verify;
  impl->demand_certificate = options.demand_certificate;
  impl->has_certificate = !options.cert_file.empty();
  impl->allowed_common_names = options.allowed_common_names;
  impl->allowed_hosts = options.allowed_hosts;
  TRUSS_TRY(set_rules(impl->ssl.get(), options));
  allow_own_weak_signature(*impl);
  impl->http1_only = options.http1_only;
  SSL_CTX_set_alpn_select_cb(impl->ssl.get(), choose_protocol, impl.get());
  TRUSS_TRY(set_trusted_cas(impl->ssl.get(), files, options.ca_file));
  if (impl->has_certificate) TRUSS_TRY(set_certificate(impl->ssl.get(), files, options));
  if (!options.crl_file.empty()) {
    TRUSS_ASSIGN(impl->revoked, parse_revoked(files.revoked, options.crl_file));
  }
  return std::shared_ptr<const TlsContext>(new TlsContext(std::move(impl)));
}

Result<std::shared_ptr<const TlsContext>> TlsContext::load(FileSystem& files,
                                                           const TlsOptions& options) {
  TRUSS_TRY(check_pair(options));  // report an incomplete pair before reporting a missing file
  TRUSS_ASSIGN(const TlsFiles texts, TlsFiles::read(files, options));
  TRUSS_ASSIGN(auto context, make(texts, options));
  context->impl_->source = TlsSource::of(*context, files, options, texts);
  return context;
}

TlsContext::TlsContext(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
TlsContext::~TlsContext() = default;

TlsProvider always(std::shared_ptr<const TlsContext> context) {
  if (context == nullptr) return nullptr;
  return [context = std::move(context)] { return context; };
}

}  // namespace truss::net
