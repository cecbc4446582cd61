#pragma once

#include "truss/bolt/check.h"

namespace truss::bolt {

/// Implements check_state(), and adds the pages of the tree and of a stored freelist to `seen`,
/// which must be empty and have the view's page limit.
std::uint64_t check_and_collect(const View& view, const Meta& meta, unsigned threads,
                                const FaultReport& report, const FreeTest& live_free,
                                const WalkProgress& progress, PageSet& seen);

}  // namespace truss::bolt
