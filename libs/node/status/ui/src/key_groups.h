#pragma once

#include <vector>

#include "truss/mvcc/store.h"
#include "truss/ui/overview.h"

namespace truss::ui {

/// Groups the keys of the store by their prefix up to a `/`, `:` or `.`, such as `/registry/pods/`.
/// Counts come from the key index, and sizes are estimated from a few keys of each group. The
/// largest groups come first, and a group without a prefix sums up the rest. At most a few thousand
/// keys are read, however large the store is.
/// Thread: any thread that may block on disk reads.
std::vector<KeyGroup> key_groups(mvcc::Store& store);

}  // namespace truss::ui
