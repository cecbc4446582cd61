#pragma once

#include <span>
#include <string_view>

namespace truss {

/// Returns the path of the file that is mapped at `address`, in `buffer`, or an empty string.
/// Thread: any, also in a signal handler.
std::string_view file_mapped_at(const void* address, std::span<char> buffer);

}  // namespace truss
