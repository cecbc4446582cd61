#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <utility>
#include <vector>

#include "truss/common/parse_number.h"
#include "truss/common/zeros.h"
#include "truss/disk/volumes.h"

namespace truss::disk {
namespace {

constexpr std::uint64_t kStatBlockBytes = 512;
/// ZFS reports success for a preallocation, but allocates nothing.
constexpr long kZfsMagic = 0x2fc12fc1;

class PosixFileBlocks final : public FileBlocks {
 public:
  PosixFileBlocks(int fd, const std::string& path)
      : fd_(fd), description_("reserve disk space for " + path) {
    struct statfs volume {};
    if (::fstatfs(fd_, &volume) == 0) type_ = volume.f_type;
  }
  ~PosixFileBlocks() override { ::close(fd_); }
  PosixFileBlocks(const PosixFileBlocks&) = delete;
  PosixFileBlocks& operator=(const PosixFileBlocks&) = delete;

  Result<> allocate(std::uint64_t offset, std::uint64_t bytes) override {
    if (type_ == kZfsMagic) return unsupported();
    while (::fallocate(fd_, FALLOC_FL_KEEP_SIZE, static_cast<off_t>(offset),
                       static_cast<off_t>(bytes)) != 0) {
      if (errno == EOPNOTSUPP || errno == ENOSYS) return unsupported();
      if (errno != EINTR) return fail_errno(description_, errno);
    }
    return {};
  }

  /// Except on tmpfs, `st_blocks` includes the blocks of the file's extent tree. An estimate of
  /// their size is subtracted, because the result must be a lower bound for the data blocks.
  Result<std::uint64_t> allocated_bytes() override {
    struct stat info {};
    if (::fstat(fd_, &info) != 0) return fail_errno(description_, errno);
    const std::uint64_t all = static_cast<std::uint64_t>(info.st_blocks) * kStatBlockBytes;
    const std::uint64_t metadata = type_ == TMPFS_MAGIC ? 0 : (32 << 10) + all / 4096;
    return all - std::min(all, metadata);
  }

  Result<> release(std::uint64_t offset, std::uint64_t bytes) override {
    TRUSS_TRY(check_zeros(offset, offset + bytes));
    if (::fallocate(fd_, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, static_cast<off_t>(offset),
                    static_cast<off_t>(bytes)) != 0) {
      return fail_errno(description_, errno);
    }
    return {};
  }

  bool is_shared() override {
    constexpr std::uint32_t kCheckedExtents = 4096;
    std::vector<std::uint64_t> buffer((sizeof(fiemap) + kCheckedExtents * sizeof(fiemap_extent)) /
                                      sizeof(std::uint64_t));
    auto* const map = new (buffer.data()) fiemap;
    std::memset(map, 0, sizeof(fiemap));
    map->fm_length = FIEMAP_MAX_OFFSET;
    map->fm_extent_count = kCheckedExtents;
    if (::ioctl(fd_, FS_IOC_FIEMAP, map) != 0) return false;
    return std::any_of(
        map->fm_extents, map->fm_extents + map->fm_mapped_extents,
        [](const fiemap_extent& extent) { return (extent.fe_flags & FIEMAP_EXTENT_SHARED) != 0; });
  }

 private:
  Result<> check_zeros(std::uint64_t offset, std::uint64_t end) const {
    std::string buffer(64 << 10, '\0');
    while (offset < end) {
      const std::uint64_t wanted = std::min<std::uint64_t>(buffer.size(), end - offset);
      const ssize_t count = ::pread(fd_, buffer.data(), wanted, static_cast<off_t>(offset));
      if (count < 0) return fail_errno(description_, errno);
      if (count == 0) break;
      if (!all_zero({buffer.data(), static_cast<std::size_t>(count)}))
        return fail(Code::kFailedPrecondition, description_ + ": the blocks hold data");
      offset += static_cast<std::uint64_t>(count);
    }
    return {};
  }

  Unexpected unsupported() const {
    return fail(Code::kUnimplemented, description_ + ": the file system cannot preallocate");
  }

  const int fd_;
  const std::string description_;
  long type_ = 0;
};

/// Root may also use the blocks that ext4 denies to other users, except for those that ext4 keeps
/// for its own metadata: 2% of the volume, and at most 4096. Dividing by 45 gives slightly more
/// than those 2%.
std::uint64_t usable_blocks(const struct statfs& volume) {
  static const bool is_root = ::geteuid() == 0;
  if (volume.f_type != EXT4_SUPER_MAGIC || !is_root) return volume.f_bavail;
  const std::uint64_t kept = std::min<std::uint64_t>(volume.f_blocks / 45, 4096);
  return std::max<std::uint64_t>(volume.f_bavail,
                                 volume.f_bfree - std::min<std::uint64_t>(volume.f_bfree, kept));
}

CopyOnWrite copy_on_write_of(const struct statfs& volume) {
  if (volume.f_type == EXT4_SUPER_MAGIC || volume.f_type == TMPFS_MAGIC) return CopyOnWrite::kNever;
  return volume.f_type == BTRFS_SUPER_MAGIC ? CopyOnWrite::kAlways : CopyOnWrite::kIfShared;
}

/// Returns 0 if the attribute cannot be read. Files in sysfs do not report their true size.
std::size_t read_queue_limit(FileSystem& files, const std::string& path) {
  const auto file = files.open(path, {});
  std::array<char, 32> text{};
  const std::size_t length = file ? (*file)->pread(text, 0).value_or(0) : 0;
  return leading_number<std::size_t>({text.data(), length}).value_or(0);
}

}  // namespace

/// SSDs and RAID sets may report their true unit only as the minimum I/O size.
std::size_t device_sector_bytes(FileSystem& files, const std::string& device) {
  const bool partition = exists(files, device + "/partition");
  const std::string queue = device + (partition ? "/../queue/" : "/queue/");
  const std::size_t physical = read_queue_limit(files, queue + "physical_block_size");
  const std::size_t bytes = std::max(physical, read_queue_limit(files, queue + "minimum_io_size"));
  return physical >= 512 && std::has_single_bit(bytes) ? std::min(bytes, kDirectAlign)
                                                       : kDirectAlign;
}

std::size_t PosixVolumes::sector_bytes(const std::string& dir) {
  const VolumeId device = volume_of(dir);
  PosixFileSystem files;
  return device_sector_bytes(files, "/sys/dev/block/" + std::to_string(major(device)) + ":" +
                                        std::to_string(minor(device)));
}

VolumeId PosixVolumes::volume_of(const std::string& dir) {
  struct stat info {};
  return ::stat(dir.c_str(), &info) == 0 ? info.st_dev : 0;
}

Result<VolumeSpace> PosixVolumes::space(const std::string& dir) {
  struct statfs volume {};
  if (::statfs(dir.c_str(), &volume) != 0) return fail_errno("statfs " + dir, errno);
  if (volume.f_blocks == 0) {
    return fail(Code::kUnimplemented, dir + ": the file system does not report its size");
  }
  const auto block = static_cast<std::uint64_t>(volume.f_frsize);
  return VolumeSpace{volume.f_blocks * block, usable_blocks(volume) * block,
                     volume.f_files == 0 ? UINT64_MAX : volume.f_ffree, copy_on_write_of(volume)};
}

Result<std::unique_ptr<FileBlocks>> PosixVolumes::open_blocks(const std::string& path) {
  const int fd = ::open(path.c_str(), O_RDWR | O_CLOEXEC);
  if (fd < 0) return fail_errno("open " + path, errno);
  return std::make_unique<PosixFileBlocks>(fd, path);
}

Result<std::unique_ptr<FileBlocks>> PosixVolumes::create_unnamed(const std::string& dir) {
  int fd = ::open(dir.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
  if (fd < 0 && (errno == EOPNOTSUPP || errno == EISDIR)) {  // O_TMPFILE is not supported.
    std::string path = dir + "/reserve-XXXXXX";
    fd = ::mkostemp(path.data(), O_CLOEXEC);
    if (fd >= 0) ::unlink(path.c_str());
  }
  if (fd < 0) return fail_errno("create the disk reserve in " + dir, errno);
  return std::make_unique<PosixFileBlocks>(fd, dir);
}

}  // namespace truss::disk
