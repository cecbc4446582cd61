#pragma once

#include <openssl/evp.h>
#include <openssl/x509.h>

#include <set>
#include <string>
#include <vector>

#include "tls/openssl_ptr.h"
#include "truss/common/error.h"

/// What PEM files hold. `path` is for messages, which begin with it and go on in Go's words.
namespace truss::net {

using Certificate = OpensslPtr<X509, X509_free>;
using PrivateKey = OpensslPtr<EVP_PKEY, EVP_PKEY_free>;

/// At least one. Errors: kInvalidArgument; `go_words` say first that there is none.
Result<std::vector<Certificate>> parse_certificates(const std::string& text,
                                                    const std::string& path,
                                                    const std::string& go_words = {});
/// Errors: kInvalidArgument, also for a key that wants a password.
Result<PrivateKey> parse_private_key(const std::string& text, const std::string& path);
/// Serial numbers of a revocation list, PEM or DER, as serial_of() has them.
/// Errors: kInvalidArgument.
Result<std::set<std::string>> parse_revoked(const std::string& text, const std::string& path);
/// In hex, without leading zeros.
std::string serial_of(const ASN1_INTEGER* serial);

}  // namespace truss::net
