#pragma once

#include <memory>

#include "truss/net/tls.h"

namespace truss::net {

struct RenewedContext {
  std::shared_ptr<const TlsContext> context;  ///< from the last files that were valid
  Result<> status;                            ///< why the current files are unusable
};

/// Returns the context for a new connection. If TlsContext::load() has read `loaded` from regular
/// files of the host, this function reads them again. As in a member, a CA that was removed from
/// its file stays trusted. Thread: any.
RenewedContext renewed(const std::shared_ptr<const TlsContext>& loaded);

}  // namespace truss::net
