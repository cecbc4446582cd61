#pragma once

#include <string>
#include <string_view>

#include "settings.h"
#include "truss/common/file_system.h"

namespace truss::member {

/// Reads the bytes of etcd's YAML config file into `settings`. A key that has no effect gets a
/// warning, or is an error if the member must not start without it.
/// Errors: kInvalidArgument with the line and the cause.
Result<> read_config(std::string_view bytes, Settings& settings);

/// Calls read_config() for a file of at most 1 MiB. Errors: one line that names the file.
Result<> read_config_file(FileSystem& files, const std::string& path, Settings& settings);

}  // namespace truss::member
