#pragma once

#include "truss/bolt/bolt.h"

namespace truss::waltool {

/// Reads every record of bucket `key`, and looks for what a db may lack though each of its pages is
/// sound: a page that never reached the disk leaves an older one in its place. Behind the last
/// compaction each revision has a record.
/// *Errors:* kCorruption; I/O.
Result<> check_history(bolt::Tx& tx);

}  // namespace truss::waltool
