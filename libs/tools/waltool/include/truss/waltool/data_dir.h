#pragma once

#include <string>

#include "truss/common/process.h"
#include "truss/datadir/data_dir.h"
#include "truss/tool/names.h"

namespace truss::waltool {

using datadir::DataDir;

/// The system interfaces with which a command changes a member's files.
struct Services {
  FileSystem& fs;
  tool::Names& names;
  Process& process;
};

/// Returns `given`, the operator's `--wal-dir`. If that is empty and the member at `dir` has no
/// `member/wal`, returns `wal` in its data directory if segments are there, or else "".
std::string separate_wal_dir(FileSystem& fs, const std::string& dir, const std::string& given = "");

/// Returns the data directory whose `member` directory is `member`, or "" if it has another name.
std::string data_dir_of(const std::string& member);

/// Finds the pieces from whatever datadir::find() takes, or from a bare folder of segments.
/// `data` stays empty if only a WAL was named, so that the database may exist elsewhere.
/// \param wal_dir  overrides, as the server's `--wal-dir`; may be empty
/// *Errors:* kNotFound if no log is there.
Result<DataDir> locate(FileSystem& fs, const std::string& dir, const std::string& wal_dir = "");

}  // namespace truss::waltool
