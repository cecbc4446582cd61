#pragma once

#include <string>

#include "truss/datadir/data_dir.h"

namespace truss::datadir {

/// Returns the files of the member whose database is the file `path`, as find() does. `path` may be
/// relative or lead through symbolic links, so the result's `db` can be spelled differently. That
/// field is empty for any other file, such as a copy in the same directory.
DataDir owner_of_database(FileSystem& fs, const std::string& path);

}  // namespace truss::datadir
