#pragma once

#include <functional>
#include <string>

#include "truss/common/file_system.h"
#include "truss/mvcc/requests.h"

namespace truss::recovery {

/// Visits each put in the intact entries of a WAL that may be corrupt, whether or not it took
/// effect. That includes the segments that a repair has set aside.
/// The views last for one call. Reading ends silently at an I/O error.
/// Thread: one that may block.
void for_each_wal_put(FileSystem& files, const std::string& wal_dir,
                      const std::function<void(const mvcc::PutRequest&)>& visit);

}  // namespace truss::recovery
