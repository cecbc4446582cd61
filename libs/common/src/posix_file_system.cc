#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <memory>

#include "posix_file.h"

namespace truss {
namespace {

Unexpected failed(const char* call, const std::string& path) {
  return fail_errno(std::string(call) + " " + path, errno);
}

int open_flags(const OpenOptions& options) {
  int flags = O_CLOEXEC | (options.write ? O_RDWR : O_RDONLY);
  if (options.create) flags |= O_CREAT;
  if (options.create && options.exclusive) flags |= O_EXCL;
  if (options.truncate) flags |= O_TRUNC;
  return flags;
}

/// Pipes and devices report a size of 0, so they would pass for empty files, which only /dev/null
/// is. The check precedes open(), because that call waits for the writer of a pipe.
Result<> check_has_size(const std::string& path) {
  struct stat info {};
  if (::stat(path.c_str(), &info) != 0 || S_ISREG(info.st_mode) || S_ISDIR(info.st_mode)) return {};
  if (S_ISCHR(info.st_mode) && info.st_rdev == makedev(1, 3)) return {};
  const char* const kind = S_ISFIFO(info.st_mode)   ? "pipe"
                           : S_ISSOCK(info.st_mode) ? "socket"
                                                    : "device";
  return fail(Code::kFailedPrecondition,
              path + " is a " + kind + "; save the data to a regular file first");
}

/// An SMB server does not replace a file that any process has open. Linux then deletes that file,
/// and the rename still fails. A directory can only replace an empty one, so nothing is lost there.
bool may_destroy_target(const std::string& from, const std::string& to) {
  constexpr std::array<std::uint32_t, 2> kSmbTypes{0xFF534D42, 0xFE534D42};  // SMB 1, and later
  struct statfs volume {};
  struct stat source {};
  return ::statfs(parent_path(to).c_str(), &volume) == 0 &&
         std::ranges::count(kSmbTypes, static_cast<std::uint32_t>(volume.f_type)) > 0 &&
         (::lstat(from.c_str(), &source) != 0 || !S_ISDIR(source.st_mode));
}

struct CloseDir {
  void operator()(DIR* dir) const { ::closedir(dir); }
};

}  // namespace

Result<std::unique_ptr<File>> PosixFileSystem::open(const std::string& path, OpenOptions options) {
  if (!options.create) TRUSS_TRY(check_has_size(path));
  int fd = -1;
  do fd = ::open(path.c_str(), open_flags(options), static_cast<mode_t>(options.mode));
  while (fd == -1 && errno == EINTR);
  // Set later, since a refused flag would leave a created file behind.
  if (fd >= 0 && options.direct) (void)::fcntl(fd, F_SETFL, O_DIRECT);
  if (fd < 0) return failed("open", path);
  return std::make_unique<PosixFile>(fd, path);
}

Result<FileInfo> PosixFileSystem::stat(const std::string& path) {
  struct stat info {};
  if (::stat(path.c_str(), &info) != 0) return failed("stat", path);
  return FileInfo{static_cast<std::uint64_t>(info.st_size), S_ISDIR(info.st_mode),
                  static_cast<std::uint32_t>(info.st_mode & 07777)};
}

Result<std::vector<std::string>> PosixFileSystem::list(const std::string& path) {
  const std::unique_ptr<DIR, CloseDir> dir(::opendir(path.c_str()));
  if (!dir) return failed("open directory", path);
  std::vector<std::string> names;
  errno = 0;
  while (const dirent* entry = ::readdir(dir.get())) {
    const std::string name = entry->d_name;
    if (name != "." && name != "..") names.push_back(name);
  }
  if (errno != 0) return failed("read directory", path);
  std::sort(names.begin(), names.end());
  return names;
}

Result<> PosixFileSystem::make_dir(const std::string& path, std::uint32_t mode) {
  if (::mkdir(path.c_str(), static_cast<mode_t>(mode)) != 0) return failed("make directory", path);
  return {};
}

/// On SMB, this fails with EEXIST instead of replacing a file. rename_over() handles that.
Result<> PosixFileSystem::rename(const std::string& from, const std::string& to) {
  const int status = may_destroy_target(from, to) ? ::renameat2(AT_FDCWD, from.c_str(), AT_FDCWD,
                                                                to.c_str(), RENAME_NOREPLACE)
                                                  : ::rename(from.c_str(), to.c_str());
  if (status != 0) return failed("rename", from + " to " + to);
  return {};
}

Result<> PosixFileSystem::remove(const std::string& path) {
  if (::remove(path.c_str()) != 0) return failed("remove", path);
  return {};
}

Result<> PosixFileSystem::sync_dir(const std::string& path) {
  TRUSS_ASSIGN(const auto dir, open(path, {}));
  return dir->sync();
}

}  // namespace truss
