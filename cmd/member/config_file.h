#pragma once

#include <string>

#include "settings.h"
#include "truss/common/file_system.h"

namespace truss::member {

/// Reads a YAML file with etcd's keys (the flags' names) into `settings`. Durations are integer
/// nanoseconds; maps are flattened onto their flags. Keys that are unknown or out of place
/// (config_keys.h) get a warning.
/// Errors: one line naming the file and what is wrong.
Result<> read_config_file(FileSystem& files, const std::string& path, Settings& settings);

}  // namespace truss::member
