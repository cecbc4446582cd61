#pragma once

#include <memory>

#include "shared_watches.h"
#include "traffic.h"

namespace truss::proxy {

/// Returns the handler for one client's Watch call.
std::shared_ptr<net::StreamHandler> serve_watches(SharedWatches& shared_watches,
                                                  const KeySpace& space, net::IoThread& thread,
                                                  Clock& clock, const net::CallContext& call,
                                                  Traffic::Port port);

}  // namespace truss::proxy
