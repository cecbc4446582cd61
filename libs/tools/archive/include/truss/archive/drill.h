#pragma once

#include <cstdint>
#include <string>

#include "truss/archive/restore.h"

namespace truss::archive {

struct DrillResult {
  RestoredState moment;   ///< The archive's latest state.
  Time end;               ///< The archive is complete up to this time.
  Duration restore_time;  ///< From reading the first segment until the member served requests.
  std::int64_t hash_revision = 0;
  std::uint32_t hash = 0;  ///< The HashKV value on which the cluster and the restored member agree.
};

/// Tests that an archive can be restored. Restores the latest state as restore() does and starts
/// `program` (Truss or etcd) on it. Then restores the last revision whose HashKV value the archiver
/// recorded, and compares the hashes. The member listens only on Unix sockets in the scratch
/// directory. *Errors:* those of restore(), also for a corrupt base backup that restore() would
/// bypass; kDataLoss if the member does not serve, the hashes differ, no hash was recorded, a key's
/// versions do not follow each other, or the archiver has reported that it cannot continue.
Result<DrillResult> drill(const Archive& archive, Process& process, Logger& log,
                          const std::string& program, const snaptool::Progress& progress = {});

}  // namespace truss::archive
