#pragma once

#include "bucket_impl.h"

namespace truss::bolt {

/// Prepares the first commit with checksums in a file that has none. Loads every page that refers
/// to other pages into memory, with the checksums of its children, so that the commit rewrites it.
/// The other leaves are read once and stay where they are. `top` is the top level.
/// Errors: kCorruption, also for a page whose trailer shows that it is corrupt.
Result<> adopt(Bucket::Impl& top);

}  // namespace truss::bolt
