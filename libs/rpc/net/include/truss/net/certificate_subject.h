#pragma once

#include <string>

#include "truss/common/error.h"

namespace truss::net {

/// Common name of the first certificate in `pem`; empty if it has none.
/// \param path  where the text is from, for messages. Errors: kInvalidArgument: there is none
Result<std::string> certificate_common_name(const std::string& pem, const std::string& path);

/// A broken digest, such as `SHA1`, with which a certificate in `pem` was signed; empty if there is
/// none. Self-signed certificates don't count, as nobody checks their signature.
std::string weak_signature_digest(const std::string& pem);

}  // namespace truss::net
