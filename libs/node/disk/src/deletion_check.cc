#include "truss/disk/deletion_check.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "truss/common/file_system.h"

namespace truss::disk {

DeletionCheck::~DeletionCheck() {
  if (directory_ >= 0) ::close(directory_);
}

bool DeletionCheck::is_deleted(const std::string& path) {
  if (directory_ < 0) {
    directory_ = ::open(parent_path(path).c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (directory_ < 0) return errno == ENOENT;
  }
  struct stat info {};
  const std::string name = path.substr(path.rfind('/') + 1);
  if (::fstatat(directory_, name.c_str(), &info, 0) != 0) return errno == ENOENT || errno == ESTALE;
  if (path != path_) {
    path_ = path;
    inode_ = info.st_ino;
  }
  return info.st_ino != inode_;
}

}  // namespace truss::disk
