#include "tls/cipher_suites.h"

#include <openssl/err.h>

#include <algorithm>
#include <string_view>

#include "truss/common/bytes.h"
#include "truss/common/check.h"
#include "truss/net/key_exchange.h"
#include "truss/net/tls.h"

namespace truss::net {
namespace {

/// The cipher suite names in Go's crypto/tls, plus two older names that etcd still accepts.
constexpr std::string_view kGoNames[] = {
    "TLS_AES_128_GCM_SHA256",
    "TLS_AES_256_GCM_SHA384",
    "TLS_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305",
    "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_ECDSA_WITH_RC4_128_SHA",
    "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305",
    "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_RSA_WITH_RC4_128_SHA",
    "TLS_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_RSA_WITH_AES_128_CBC_SHA",
    "TLS_RSA_WITH_AES_128_CBC_SHA256",
    "TLS_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_RSA_WITH_AES_256_CBC_SHA",
    "TLS_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_RSA_WITH_RC4_128_SHA",
};

/// Returns OpenSSL's name for a suite, or an empty string for an unknown suite or a TLS 1.3 suite.
std::string openssl_name(std::string name) {
  if (name.ends_with("CHACHA20_POLY1305")) name += "_SHA256";
  const std::string_view found = OPENSSL_cipher_name(name.c_str());
  return found == "(NONE)" || found.starts_with("TLS_") ? "" : std::string(found);
}

}  // namespace

Result<> check_cipher_suite(const std::string& name) {
  if (std::find(std::begin(kGoNames), std::end(kGoNames), name) != std::end(kGoNames)) return {};
  return fail(Code::kInvalidArgument, "unexpected TLS cipher suite " + truss::quoted(name));
}

Result<> set_cipher_suites(SSL_CTX* ssl, const std::vector<std::string>& names) {
  if (names.empty()) {
    // Like Go, exclude the suites that combine CBC with SHA-2, and those with RSA key exchange,
    // which lacks forward secrecy. Both kinds can still be enabled by name.
    const bool chosen = SSL_CTX_set_cipher_list(ssl, "DEFAULT:!SHA256:!SHA384:!kRSA") == 1;
    TRUSS_CHECK(chosen, "OpenSSL supports none of the default cipher suites");
    return {};
  }
  std::string list;
  for (const std::string& name : names) {
    TRUSS_TRY(check_cipher_suite(name));
    const std::string known = openssl_name(name);
    if (!known.empty()) list += (list.empty() ? "" : ":") + known;
  }
  // If only TLS 1.3 suites or obsolete suites were listed, only TLS 1.3 remains usable.
  if (list.empty()) {
    SSL_CTX_set_min_proto_version(ssl, TLS1_3_VERSION);
    return {};
  }
  if (SSL_CTX_set_cipher_list(ssl, list.c_str()) == 1) return {};
  return fail(Code::kInvalidArgument,
              "OpenSSL supports none of the requested TLS cipher suites: " + list);
}

void set_key_exchange_groups(SSL_CTX* ssl) {
  // Since OpenSSL 3.5, "?" marks an optional group, "*" one for which a client sends a key share,
  // and "/" ends the groups that a server prefers even at the cost of a round trip.
  constexpr unsigned long kOpenSsl35 = 0x30500000;
  std::string groups = "X25519:P-256:P-384:P-521";
  if (OpenSSL_version_num() >= kOpenSsl35) {
    groups =
        "?*X25519MLKEM768:?SecP256r1MLKEM768:?SecP384r1MLKEM1024/?*X25519:?P-256:?P-384:?P-521";
  } else if (has_post_quantum_key_exchange()) {  // An external provider supplies the group.
    groups = std::string(kPostQuantumGroup) + ":" + groups;
  }
  // A FIPS provider may lack X25519. The system's list then stays in effect.
  if (SSL_CTX_ctrl(ssl, SSL_CTRL_SET_GROUPS_LIST, 0, groups.data()) != 1) ERR_clear_error();
}

}  // namespace truss::net
