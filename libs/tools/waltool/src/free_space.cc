#include <sys/stat.h>
#include <sys/statvfs.h>

#include <algorithm>

#include "truss/common/host_paths.h"
#include "truss/common/log_text.h"
#include "truss/wal/wal.h"
#include "truss/waltool/evidence.h"

namespace truss::waltool {
namespace {

/// The first transactions and a `.snap` file need this much space.
constexpr std::uint64_t kDatabaseStartBytes = 1 << 20;
/// etcd creates a file to test a directory, and another one for its next segment.
constexpr std::uint64_t kStartInodes = 2;

/// Returns the space that preallocating `bytes` of the file takes from its volume.
std::uint64_t unallocated_bytes(const std::string& path, std::uint64_t bytes) {
  struct stat file {};
  if (::stat(path.c_str(), &file) != 0) return bytes;
  return bytes - std::min(bytes, static_cast<std::uint64_t>(file.st_blocks) * S_BLKSIZE);
}

std::optional<dev_t> device_of(const std::string& dir) {
  struct stat info {};
  return ::stat(dir.c_str(), &info) == 0 ? std::optional(info.st_dev) : std::nullopt;
}

void check_volume(const std::string& dir, std::uint64_t needed_bytes,
                  std::vector<FullVolume>& full) {
  struct stat info {};
  struct statvfs volume {};
  if (::stat(dir.c_str(), &info) != 0 || ::statvfs(dir.c_str(), &volume) != 0) return;
  if (volume.f_blocks == 0 || (volume.f_flag & ST_RDONLY) != 0) return;
  // The member runs as the owner of its directory, and only root may use the reserved blocks.
  const std::uint64_t blocks = info.st_uid == 0 ? volume.f_bfree : volume.f_bavail;
  const std::uint64_t free_bytes = blocks * volume.f_frsize;
  const bool lacks_inodes = volume.f_files > 0 && volume.f_ffree < kStartInodes;
  if (lacks_inodes || free_bytes < needed_bytes)
    full.push_back({dir, free_bytes, needed_bytes, lacks_inodes});
}

}  // namespace

std::string FullVolume::text() const {
  const std::string subject = "the volume of " + dir + " is too full for etcd: it has ";
  if (free_bytes >= needed_bytes) return subject + "run out of free inodes";
  return subject + binary_size_text(free_bytes) + " of free space, and etcd needs " +
         binary_size_text(needed_bytes) + (lacks_inodes ? "; it has also run out of inodes" : "");
}

std::vector<FullVolume> find_full_volumes(FileSystem& fs, const Evidence& evidence) {
  const DataDir& dir = evidence.paths;
  const SegmentFacts& last = evidence.segments.back();
  std::vector<FullVolume> full;
  if (!uses_host_paths(fs)) return full;
  // etcd preallocates the rest of its last segment, and the next segment as `0.tmp`.
  std::uint64_t wal_bytes =
      unallocated_bytes(last.path, last.file_bytes) +
      unallocated_bytes(join_path(dir.wal, "0.tmp"), wal::Options().segment_bytes);
  const bool shared = device_of(dir.snap) == device_of(dir.wal);
  if (shared) wal_bytes += kDatabaseStartBytes;
  check_volume(dir.wal, wal_bytes, full);
  if (!shared) check_volume(dir.snap, kDatabaseStartBytes, full);
  return full;
}

}  // namespace truss::waltool
