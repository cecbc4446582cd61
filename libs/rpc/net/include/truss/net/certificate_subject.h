#pragma once

#include <string>

#include "truss/common/error.h"

namespace truss::net {

/// Returns the common name of the first certificate in `pem`, or an empty string if it has none.
/// \param path  the file that `pem` was read from, used in error messages
/// Errors: kInvalidArgument if `pem` contains no valid certificate.
Result<std::string> certificate_common_name(const std::string& pem, const std::string& path);

/// Returns the name of an insecure digest, such as `SHA1`, if a certificate in `pem` was signed
/// with one, and otherwise an empty string. Self-signed certificates are ignored, because their
/// signatures are never verified.
std::string weak_signature_digest(const std::string& pem);

}  // namespace truss::net
