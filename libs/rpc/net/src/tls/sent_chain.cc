#include "tls/sent_chain.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "tls/certificate.h"
#include "tls/openssl_ptr.h"

/// Completes the certificate chain that this side sends in a handshake. If the certificate file has
/// only the leaf, intermediates from the local CA store are added, up to a CA that the peer trusts.
namespace truss::net {
namespace {

constexpr std::size_t kMaxAddedIntermediates = 16;

/// Whether the certificate is self-signed. OpenSSL sets EXFLAG_SS without checking the signature,
/// so it also sets it if a CA has signed its new key with its old one. Each thread remembers its
/// last root, so that a handshake does not verify that signature again.
bool is_root(X509& certificate) {
  using Digest = std::array<unsigned char, EVP_MAX_MD_SIZE>;
  thread_local Digest last_root{};
  if ((X509_get_extension_flags(&certificate) & EXFLAG_SS) == 0) return false;
  Digest digest{};
  const bool has_digest = X509_digest(&certificate, EVP_sha256(), digest.data(), nullptr) == 1;
  if (has_digest && digest == last_root) return true;
  if (!is_signed_by(certificate, certificate)) return false;
  last_root = digest;
  return true;
}

/// Whether a CA has issued this certificate to itself for another key.
bool changes_key(const Certificate& certificate) {
  return (X509_get_extension_flags(certificate.get()) & EXFLAG_SI) != 0 && !is_root(*certificate);
}

/// Whether the peer trusts a CA, given all local certificates with that CA's name (`namesakes`).
/// The peer lists only names, which prove nothing while a CA changes its key and keeps its name.
bool is_trusted_remotely(const SSL* connection, const std::vector<Certificate>& namesakes) {
  const X509& first = *namesakes.front();
  const auto has_first_key = [&](const Certificate& one) { return same_key(*one, first); };
  if (!std::ranges::all_of(namesakes, has_first_key)) return false;
  if (std::ranges::any_of(namesakes, changes_key)) return false;
  const STACK_OF(X509_NAME)* const listed = SSL_get0_peer_CA_list(connection);
  for (int i = 0; i < sk_X509_NAME_num(listed); ++i) {
    if (same_name(sk_X509_NAME_value(listed, i), X509_get_subject_name(&first))) return true;
  }
  return false;
}

bool is_current_intermediate(X509& certificate) {
  return !is_root(certificate) && has_become_valid(certificate) && !has_expired(certificate);
}

std::vector<Certificate> needed_intermediates(SSL* connection, X509* leaf, X509_STORE_CTX& store) {
  std::vector<Certificate> chain;
  for (X509* last = leaf; chain.size() < kMaxAddedIntermediates; last = chain.back().get()) {
    std::vector<Certificate> namesakes = stored_certificates(store, X509_get_issuer_name(last));
    if (namesakes.empty() || is_trusted_remotely(connection, namesakes)) break;
    const auto issuer = std::ranges::find_if(namesakes, [&](const Certificate& one) {
      return X509_cmp(one.get(), leaf) != 0 && std::ranges::count(chain, one) == 0 &&
             is_current_intermediate(*one) && is_signed_by(*last, *one);
    });
    if (issuer == namesakes.end()) break;
    chain.push_back(std::move(*issuer));
  }
  return chain;
}

}  // namespace

void add_needed_intermediates(SSL* connection) {
  X509* const leaf = SSL_get_certificate(connection);
  STACK_OF(X509)* present = nullptr;
  SSL_get0_chain_certs(connection, &present);
  if (leaf == nullptr || sk_X509_num(present) > 0) return;
  // An error that stays in OpenSSL's queue would fail the handshake later.
  ERR_set_mark();
  const OpensslPtr<X509_STORE_CTX, X509_STORE_CTX_free> store(X509_STORE_CTX_new());
  X509_STORE* const trusted = SSL_CTX_get_cert_store(SSL_get_SSL_CTX(connection));
  if (store != nullptr && X509_STORE_CTX_init(store.get(), trusted, nullptr, nullptr) == 1) {
    for (const Certificate& one : needed_intermediates(connection, leaf, *store)) {
      SSL_add1_chain_cert(connection, one.get());
    }
  }
  ERR_pop_to_mark();
}

}  // namespace truss::net
