#pragma once

#include <string>

#include "truss/bolt/bolt.h"

namespace truss::waltool {

/// Reads every record in the `key` bucket and checks that each revision after the last compaction
/// has a record. This detects a page write that never reached the disk, which leaves a stale but
/// valid page in its place.
/// Returns a description of the first gap, or an empty string. *Errors:* kCorruption; I/O.
Result<std::string> check_history(bolt::Tx& tx);

}  // namespace truss::waltool
