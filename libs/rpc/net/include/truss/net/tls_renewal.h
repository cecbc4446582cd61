#pragma once

#include <memory>

#include "truss/net/tls.h"

namespace truss::net {

struct RenewedContext {
  std::shared_ptr<const TlsContext> context;  ///< from the last files that were valid
  Result<> status;                            ///< why the current files are unusable
};

/// Returns the context for a new connection, which is the newest one that a TlsReloader has made
/// for `loaded`. If TlsContext::load() has read `loaded` from regular files of the host, this
/// function first reads them again. Thread: any.
RenewedContext renewed(const std::shared_ptr<const TlsContext>& loaded);

}  // namespace truss::net
