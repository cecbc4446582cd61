#pragma once

#include <optional>

#include "truss/archive/restore.h"

namespace truss::archive {

/// Finds the archiver's first read of the authentication settings after it had received `revision`,
/// which is in the segment `holder`. Returns: the header that records this read, which may belong
/// to a later timeline, or nullopt if the archive has none. Unreadable segments are skipped.
/// *Errors:* those of an unreachable store.
Result<std::optional<ObjectHeader>> next_access_read(const Archive& archive,
                                                     const ObjectHeader& holder,
                                                     std::int64_t revision);

}  // namespace truss::archive
