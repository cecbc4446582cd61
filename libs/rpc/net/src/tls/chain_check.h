#pragma once

#include <openssl/x509.h>

#include <cstdint>
#include <string>

namespace truss::net {

/// The reason why a certificate chain was rejected.
struct ChainError {
  std::string text;  ///< which certificate failed and how; empty if the chain is valid
  std::string go;    ///< the error text of Go's crypto/x509, which etcd users search logs for
};

/// Makes `store` find issuers by name and signature only, as Go's x509 does. By default, OpenSSL
/// also compares key identifiers, and picks the first of several CAs with the same name. Both
/// behaviors break verification while a CA is being rotated.
void find_issuers_by_signature(X509_STORE* store);

/// Verifies a chain by the rules of Go's x509: extended key usage is checked on the whole chain,
/// and key usage only on issuers.
///
/// \param usage  XKU_SSL_CLIENT or XKU_SSL_SERVER
/// \return the reason for rejection, if any. On rejection, the error in `chain` is set so that
/// OpenSSL sends the same TLS alert as Go.
ChainError check_chain(X509_STORE_CTX& chain, std::uint32_t usage);

}  // namespace truss::net
