#pragma once

#include "truss/waltool/evidence.h"
#include "truss/waltool/refill.h"

namespace truss::waltool {

/// Replays each range of readable entries into the salvaged database `evidence.paths.db`, as
/// refill() describes.
/// \param foreign  the WAL seems to have another history
/// \param corrupt  revisions with records that are known to be wrong
Result<Refill> replay_readable_ranges(FileSystem& fs, const Evidence& evidence, RefillTarget target,
                                      bool foreign, const std::set<std::int64_t>& corrupt,
                                      SalvageLosses& losses);

}  // namespace truss::waltool
