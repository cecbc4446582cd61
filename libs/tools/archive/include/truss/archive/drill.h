#pragma once

#include <cstdint>
#include <string>

#include "truss/archive/restore.h"

namespace truss::archive {

struct Drilled {
  Moment moment;          ///< the archive's end
  Time end;               ///< up to when the archive is complete
  Duration restore_time;  ///< from the first segment read until the member served
  std::int64_t hash_revision = 0;
  std::uint32_t hash = 0;  ///< on which cluster and restored member agree
};

/// Proves an archive. Restores its end as restore() does, and starts `program` (ours or etcd) on
/// it; then restores the revision at which the cluster was last asked for its HashKV, and compares.
/// The member runs in the scratch folder, and listens only on sockets there.
/// *Errors:* as restore(), also for a damaged base that a restore would get around; kDataLoss if
/// the member doesn't serve, the hashes differ, or there is none to compare.
Result<Drilled> drill(const Archive& archive, Process& process, Logger& log,
                      const std::string& program, const snaptool::Progress& progress = {});

}  // namespace truss::archive
