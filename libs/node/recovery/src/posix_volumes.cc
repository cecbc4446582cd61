#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "truss/recovery/volumes.h"

namespace truss::recovery {
namespace {

constexpr std::uint64_t kStatBlockBytes = 512;

class PosixReserveFile final : public ReserveFile {
 public:
  PosixReserveFile(int fd, std::string description)
      : fd_(fd), description_(std::move(description)) {}
  ~PosixReserveFile() override { ::close(fd_); }
  PosixReserveFile(const PosixReserveFile&) = delete;
  PosixReserveFile& operator=(const PosixReserveFile&) = delete;

  Result<> allocate(std::uint64_t offset, std::uint64_t bytes) override {
    if (::fallocate(fd_, 0, static_cast<off_t>(offset), static_cast<off_t>(bytes)) == 0) return {};
    return fail_errno(description_, errno);
  }
  Result<> truncate(std::uint64_t bytes) override {
    if (::ftruncate(fd_, static_cast<off_t>(bytes)) == 0) return {};
    return fail_errno(description_, errno);
  }
  Result<std::uint64_t> allocated_bytes() override {
    struct stat info {};
    if (::fstat(fd_, &info) != 0) return fail_errno(description_, errno);
    return static_cast<std::uint64_t>(info.st_blocks) * kStatBlockBytes;
  }

 private:
  const int fd_;
  const std::string description_;
};

}  // namespace

VolumeId PosixVolumes::volume_of(const std::string& dir) {
  struct stat info {};
  return ::stat(dir.c_str(), &info) == 0 ? info.st_dev : 0;
}

Result<VolumeSpace> PosixVolumes::space(const std::string& dir) {
  struct statvfs volume {};
  if (::statvfs(dir.c_str(), &volume) != 0) return fail_errno("statvfs " + dir, errno);
  if (volume.f_blocks == 0) {
    return fail(Code::kUnimplemented, dir + ": the file system does not report its size");
  }
  return VolumeSpace{volume.f_blocks * volume.f_frsize, volume.f_bavail * volume.f_frsize};
}

Result<std::unique_ptr<ReserveFile>> PosixVolumes::create_reserve_file(const std::string& dir) {
  const std::string description = "the disk reserve in " + dir;
  int fd = ::open(dir.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
  if (fd < 0) {  // Some file systems do not support O_TMPFILE.
    const std::string path = dir + "/reserve.tmp";
    fd = ::open(path.c_str(), O_CREAT | O_TRUNC | O_NOFOLLOW | O_RDWR | O_CLOEXEC, 0600);
    if (fd < 0) return fail_errno(description, errno);
    ::unlink(path.c_str());
  }
  return std::make_unique<PosixReserveFile>(fd, description);
}

}  // namespace truss::recovery
