#include "truss/common/mapped_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>

#include "truss/common/parse_number.h"

namespace truss {
namespace {

/// Parses one line of /proc/self/maps: `START-END PERMISSIONS OFFSET DEVICE INODE PATH`.
std::string_view path_if_mapped_at(std::string_view line, std::uintptr_t address) {
  const auto start = take_number<std::uintptr_t>(line, 16).value_or(0);
  if (line.empty()) return {};
  const auto end = leading_number<std::uintptr_t>(line.substr(1), 16).value_or(0);
  if (address < start || address >= end) return {};
  return line.substr(std::min(line.find('/'), line.size()));
}

}  // namespace

/// This function may run in a signal handler, so it allocates nothing and uses plain read().
std::string_view file_mapped_at(const void* address, std::span<char> buffer) {
  const int fd = ::open("/proc/self/maps", O_RDONLY | O_CLOEXEC);
  if (fd < 0) return {};
  std::string_view path;
  std::size_t size = 0;
  for (char c = 0; path.empty() && ::read(fd, &c, 1) == 1;) {
    if (c == '\n') {
      path = path_if_mapped_at({buffer.data(), size}, reinterpret_cast<std::uintptr_t>(address));
      size = 0;
    } else if (size < buffer.size()) {
      buffer[size++] = c;
    }
  }
  ::close(fd);
  return path;
}

}  // namespace truss
