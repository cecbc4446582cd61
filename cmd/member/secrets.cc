#include "secrets.h"

#include <sys/resource.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <string_view>

#include "truss/common/text.h"

namespace truss::member {
namespace {

constexpr auto kNowhere = std::string_view::npos;

/// Overwrites the password in `NAME:PASSWORD`.
void hide_after_colon(char* first, char* last) {
  char* const colon = std::find(first, last, ':');
  if (colon != last) std::fill(colon + 1, last, '*');
}

/// Overwrites the password in each `SCHEME://NAME:PASSWORD@HOST` in `word`.
void hide_in_urls(char* word) {
  const std::string_view text = word;
  for (auto at = text.find("://"); at != kNowhere; at = text.find("://", at)) {
    at += 3;
    const auto user_end = text.substr(at, text.find('/', at) - at).rfind('@');
    if (user_end != kNowhere) hide_after_colon(word + at, word + at + user_end);
  }
}

void hide_in_value(std::string_view flag, char* value) {
  if (!flag.starts_with('-')) return;
  char* const end = value + std::string_view(value).size();
  if (flag.ends_with("-discovery-password")) std::fill(value, end, '*');
  if (flag.ends_with("-discovery-user")) hide_after_colon(value, end);
}

/// Formats a directory's mode like `drwxr-xr-x`.
std::string directory_mode_text(std::uint32_t mode) {
  std::string out = "drwxrwxrwx";
  for (std::size_t bit = 0; bit < 9; ++bit) {
    if ((mode >> bit & 1) == 0) out[9 - bit] = '-';
  }
  return out;
}

}  // namespace

void hide_passwords(std::span<char*> arguments) {
  std::string_view before;
  for (char* const word : arguments) {
    hide_in_value(before, word);
    const std::string_view text = word;
    const auto equals = text.find('=');
    if (equals != kNowhere) hide_in_value(text.substr(0, equals), word + equals + 1);
    hide_in_urls(word);
    before = text;
  }
}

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
