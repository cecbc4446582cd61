#include "ballast.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

namespace truss::member {
namespace {

/// Released beyond what a write asks for: the file system needs blocks of its own.
constexpr std::uint64_t kReleaseSlack = 256 << 10;
constexpr std::uint64_t kStatBlockBytes = 512;

/// -1 and errno if it fails.
int open_nameless(const std::string& dir) {
  const int fd = ::open(dir.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
  if (fd >= 0) return fd;
  const std::string path = dir + "/reserve.tmp";
  const int named = ::open(path.c_str(), O_CREAT | O_TRUNC | O_NOFOLLOW | O_RDWR | O_CLOEXEC, 0600);
  if (named >= 0) ::unlink(path.c_str());
  return named;
}

}  // namespace

Ballast::~Ballast() {
  if (fd_ >= 0) ::close(fd_);
}

Result<server::DiskRoom> Ballast::room(const std::string& dir) {
  const std::lock_guard lock(mutex_);
  auto now = measure(dir);
  if (now && denied_) now->free_bytes = 0;
  return now;
}

Result<server::DiskRoom> Ballast::measure(const std::string& dir) const {
  struct statvfs disk {};
  if (::statvfs(dir.c_str(), &disk) != 0) return fail_errno("statvfs " + dir, errno);
  if (disk.f_blocks == 0) return fail(Code::kUnimplemented, dir + ": the disk tells no size");
  struct stat file {};
  if (fd_ >= 0 && ::fstat(fd_, &file) != 0) return fail_errno("the reserve in " + dir, errno);
  const std::uint64_t held = static_cast<std::uint64_t>(file.st_blocks) * kStatBlockBytes;
  return server::DiskRoom{disk.f_blocks * disk.f_frsize, disk.f_bavail * disk.f_frsize,
                          std::min(held, size_), owed_};
}

/// Leaves an eighth of `bytes` free, so as not to fill the disk itself.
void Ballast::hold(const std::string& dir, std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  wanted_ = bytes;
  denied_ = false;
  if (size_ > bytes) shrink_to(bytes);
  if (size_ >= bytes) return;
  const auto now = measure(dir);
  if (now && now->free_bytes > bytes / 8)
    grow_by(dir, std::min(bytes - size_, now->free_bytes - bytes / 8));
}

void Ballast::grow_by(const std::string& dir, std::uint64_t bytes) {
  if (fd_ < 0) fd_ = open_nameless(dir);
  if (fd_ >= 0 && ::fallocate(fd_, 0, static_cast<off_t>(size_), static_cast<off_t>(bytes)) == 0) {
    size_ += bytes;
    return;
  }
  denied_ = errno == ENOSPC || errno == EDQUOT;
  if (denied_ && fd_ >= 0) shrink_to(size_);  // it may have got a part
}

bool Ballast::shrink_to(std::uint64_t bytes) {
  if (::ftruncate(fd_, static_cast<off_t>(bytes)) != 0) return false;
  size_ = bytes;
  return true;
}

bool Ballast::release(std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  return size_ > 0 && shrink_to(size_ - std::min(size_, bytes + kReleaseSlack));
}

bool Ballast::affords_segment(const std::string& dir, std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  const auto now = measure(dir);
  return !now || now->free_bytes + now->held_bytes >= bytes + std::min(wanted_, bytes) / 4;
}

void Ballast::owe(std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  owed_ = bytes;
}

}  // namespace truss::member
