#pragma once

#include "truss/bolt/check.h"
#include "truss/common/file_system.h"

namespace truss::bolt {

/// Checks the newest commit of the file `*view.path`, which no process is writing, like
/// check_state(). A page of that commit that never reached the disk can look valid in isolation, so
/// if there is no other fault, this also reports the damage that find_sound_root() finds. Both
/// checks share one walk of the tree, unless the file stores a freelist. Thread: any.
void check_idle_file(FileSystem& fs, const View& view, const Meta& meta, unsigned threads,
                     const FaultReport& report, const WalkProgress& progress = {});

}  // namespace truss::bolt
