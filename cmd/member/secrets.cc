#include "secrets.h"

#include <sys/resource.h>

#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <string_view>

#include "truss/common/text.h"

namespace truss::member {
namespace {

/// Formats a directory's mode like `drwxr-xr-x`.
std::string directory_mode_text(std::uint32_t mode) {
  std::string out = "drwxrwxrwx";
  for (std::size_t bit = 0; bit < 9; ++bit) {
    if ((mode >> bit & 1) == 0) out[9 - bit] = '-';
  }
  return out;
}

}  // namespace

void forbid_cores() {
  const char* const traceback = std::getenv("GOTRACEBACK");
  if (traceback != nullptr && std::string_view(traceback) == "crash") return;
  const rlimit none{0, 0};
  ::setrlimit(RLIMIT_CORE, &none);
  // The limit does not apply when core dumps are piped to a program, so also exclude all memory.
  std::ofstream("/proc/self/coredump_filter") << "0";
}

void warn_if_open(FileSystem& files, const std::string& dir, Logger& logger) {
  if (dir.empty()) return;
  const auto found = files.stat(dir);
  if (!found || !found->directory || (found->mode & 077) == 0) return;
  const std::string why = "directory " + truss::quoted(dir) + " exist, but the permission is \"" +
                          directory_mode_text(found->mode) +
                          "\". The recommended permission is \"-rwx------\" to prevent possible "
                          "unprivileged access to the data";
  logger.warn("check file permission", {{"error", why}});
}

}  // namespace truss::member
