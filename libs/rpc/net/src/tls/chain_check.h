#pragma once

#include <openssl/x509.h>

#include <cstdint>
#include <string>

namespace truss::net {

/// Why a chain of certificates is refused.
struct ChainTrouble {
  std::string text;  ///< whose certificate, and what is wrong with it; empty: nothing
  std::string go;    ///< as Go's crypto/x509 says it, for those who search logs by that
};

/// Lets `store` find issuers as Go's x509 does: by name and signature alone. OpenSSL also compares
/// the identifiers that certificates have of each other, and takes the first of several authorities
/// of one name; both fail while an authority is being renewed.
void find_issuers_by_signature(X509_STORE* store);

/// Accepts and refuses what Go's x509 does: the extended key usages of the whole chain count, the
/// plain key usage only for who signs others.
///
/// \param usage  XKU_SSL_CLIENT or XKU_SSL_SERVER
/// \return the trouble; the context's error is then one whose alert is Go's
ChainTrouble check_chain(X509_STORE_CTX& chain, std::uint32_t usage);

}  // namespace truss::net
