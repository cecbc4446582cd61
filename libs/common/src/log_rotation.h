#pragma once

#include <string>

#include "truss/common/clock.h"
#include "truss/common/file_system.h"
#include "truss/common/log_outputs.h"

namespace truss {

/// Returns the name that the log file `path` gets when it is rotated. For example, `dir/etcd.log`
/// becomes `dir/etcd-2026-01-31T15-04-05.000.log`.
std::string backup_name(const std::string& path, WallTime now, bool local_time);

/// Deletes and compresses the rotated files of the log at `path`, according to `rotation`.
Result<> prune_backups(FileSystem& files, const std::string& path, const LogRotation& rotation,
                       WallTime now);

/// Compresses the file `from` into the gzip file `to`, which gets the same permissions.
Result<> gzip_file(FileSystem& files, const std::string& from, const std::string& to);

}  // namespace truss
