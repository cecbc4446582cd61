#include "truss/disk/pinned_directories.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <optional>
#include <utility>

namespace truss::disk {

PinnedDirectories::~PinnedDirectories() {
  for (const auto& [path, pin] : pins_) ::close(pin.descriptor);
}

void PinnedDirectories::pin(const std::string& path) {
  const int fd = ::open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return;
  struct stat info {};
  const bool known = ::fstat(fd, &info) == 0;
  const std::lock_guard lock(mutex_);
  if (!known || !pins_.try_emplace(join_path(path, ""), Pin{fd, info.st_dev, info.st_ino}).second) {
    ::close(fd);
  }
}

Result<> PinnedDirectories::check(const std::string& path) const {
  const std::string prefix = join_path(path, "");
  std::optional<std::pair<std::string, Pin>> innermost;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& entry : pins_) {
      if (prefix.starts_with(entry.first)) innermost = entry;
    }
  }
  struct stat now {};
  // If the directory is missing, the operation itself reports that.
  if (!innermost || ::stat(innermost->first.c_str(), &now) != 0) return {};
  if (now.st_dev == innermost->second.device && now.st_ino == innermost->second.inode) return {};
  return fail(Code::kFailedPrecondition,
              innermost->first +
                  ": the directory was replaced while the member was running; put the original "
                  "back, or restart the member to use the new one");
}

Result<std::unique_ptr<File>> PinnedDirectories::open(const std::string& path,
                                                      OpenOptions options) {
  TRUSS_TRY(check(path));
  return files_.open(path, options);
}

Result<std::vector<std::string>> PinnedDirectories::list(const std::string& path) {
  TRUSS_TRY(check(path));
  return files_.list(path);
}

Result<> PinnedDirectories::make_dir(const std::string& path, std::uint32_t mode) {
  TRUSS_TRY(check(path));
  return files_.make_dir(path, mode);
}

Result<> PinnedDirectories::rename(const std::string& from, const std::string& to) {
  TRUSS_TRY(check(to));
  return files_.rename(from, to);
}

Result<> PinnedDirectories::remove(const std::string& path) {
  TRUSS_TRY(check(path));
  return files_.remove(path);
}

}  // namespace truss::disk
