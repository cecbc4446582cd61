#pragma once

#include <string>

#include "truss/net/tls.h"

namespace truss::net {

/// Replaces the revocation lists of `context` with those in the file at `path`. Revocations thereby
/// take effect even while the context's other files cannot be reloaded.
///
/// If the file cannot be read completely, the context rejects every certificate until a later call
/// succeeds, as etcd's checkCRL does. The error is returned. Thread: any.
Result<> reload_revocations(const TlsContext& context, FileSystem& files, const std::string& path);

}  // namespace truss::net
