#pragma once

#include <string>

#include "truss/common/error.h"
#include "truss/common/file_system.h"

namespace truss::snaptool {

/// Replaces the path `temporary` in the message of `error` by `name`, which the user knows. A file
/// that still exists keeps its name, because the user may have to deal with it. Thread: any.
inline Error without_temporary_name(FileSystem& fs, Error error, const std::string& temporary,
                                    const std::string& name) {
  if (exists(fs, temporary)) return error;
  std::string& text = error.message;
  for (std::size_t at = text.find(temporary); at != std::string::npos;
       at = text.find(temporary, at + name.size()))
    text.replace(at, temporary.size(), name);
  return error;
}

}  // namespace truss::snaptool
