#pragma once

#include <vector>

#include "truss/mvcc/store.h"
#include "truss/ui/overview.h"

namespace truss::ui {

/// Which keys fill the store, by what they begin with up to a `/`, `:` or `.`: `/registry/pods/`.
/// Counts come from the key index, sizes from a few keys of each group. The heaviest come first,
/// and a group without a prefix sums up those not named. Looks at a few thousand keys at most,
/// however many there are. Thread: any that may wait for the disk.
std::vector<KeyGroup> key_groups(mvcc::Store& store);

}  // namespace truss::ui
