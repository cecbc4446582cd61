#pragma once

#include <cstdint>

#include "truss/server/server.h"

namespace truss::server {

/// The data of an entry that this member wants to add to the log.
struct LocalProposal {
  std::uint64_t id;  ///< the request ID under which the client waits
  SharedBytes data;
  Requester requester = {};
};

}  // namespace truss::server
