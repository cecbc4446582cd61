#pragma once

#include <string>

#include "node/context.h"

/// Finds the running peers of a node that is not running. These calls block.
namespace truss::replica {

/// Errors: kUnavailable if no node responds at `url`.
Result<Description> describe_peer(const Environment& env, const NodeOptions& options,
                                  const std::string& url);

/// Applies check_reset() to the members that `self` knows, and to those that query it at `url` or
/// `former_url`. The latter include members that were added while the node was down.
Result<> check_running_peers(const Environment& env, const NodeOptions& options,
                             const Description& self, const std::string& url,
                             const std::string& former_url);

}  // namespace truss::replica
