#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "truss/common/file_system.h"
#include "truss/common/sector_size.h"

namespace truss::disk {

/// Identifies a mounted file system. Directories with the same ID share their free space.
using VolumeId = std::uint64_t;

/// When a file system needs a free block to overwrite one that a file already has.
enum class CopyOnWrite : std::uint8_t {
  kNever,
  kIfShared,  ///< if a copy of the file shares the block, as on XFS
  kAlways,    ///< as on btrfs, whose snapshots also share preallocated blocks
};

struct VolumeSpace {
  std::uint64_t size_bytes = 0;
  std::uint64_t free_bytes = 0;  ///< for this process, so for root including the reserved blocks
  std::uint64_t free_inodes = UINT64_MAX;
  CopyOnWrite copy_on_write = CopyOnWrite::kNever;
};

/// The disk blocks of one file.
class FileBlocks {
 public:
  virtual ~FileBlocks() = default;
  /// Allocates blocks for a range, which may lie past the end of the file, without changing the
  /// file's size. Truncating the file frees them. After a failure, a part may be allocated.
  /// Errors: kUnimplemented if the file system cannot preallocate; I/O errors.
  virtual Result<> allocate(std::uint64_t offset, std::uint64_t bytes) = 0;
  /// Returns a lower bound for the bytes of data blocks that the file occupies.
  virtual Result<std::uint64_t> allocated_bytes() = 0;
  /// Frees the blocks of a range without changing the file's size or contents. No write to the
  /// file may be in progress. Errors: kFailedPrecondition if the range holds data; I/O errors.
  virtual Result<> release(std::uint64_t offset, std::uint64_t bytes) = 0;
  /// Whether a copy or a snapshot shares blocks with the file. Returns false if that is unknown.
  virtual bool is_shared() = 0;
};

/// The operations on volumes and blocks that FileSystem does not have. Each `dir` is any directory
/// on the volume. Thread: any.
class Volumes : public SectorSizes {
 public:
  /// Returns 0 if the directory does not exist.
  virtual VolumeId volume_of(const std::string& dir) = 0;
  /// Errors: kUnimplemented if the file system reports no size; I/O errors.
  virtual Result<VolumeSpace> space(const std::string& dir) = 0;
  virtual Result<std::unique_ptr<FileBlocks>> open_blocks(const std::string& path) = 0;
  /// Creates a file without a name. Its blocks and its inode are freed with the returned object.
  virtual Result<std::unique_ptr<FileBlocks>> create_unnamed(const std::string& dir) = 0;
};

/// The kernel's volumes.
class PosixVolumes final : public Volumes {
 public:
  VolumeId volume_of(const std::string& dir) override;
  Result<VolumeSpace> space(const std::string& dir) override;
  Result<std::unique_ptr<FileBlocks>> open_blocks(const std::string& path) override;
  Result<std::unique_ptr<FileBlocks>> create_unnamed(const std::string& dir) override;
  std::size_t sector_bytes(const std::string& dir) override;
};

/// Returns the sector size for the block device that the sysfs directory `device` describes, or
/// kDirectAlign if it is unknown or larger.
std::size_t device_sector_bytes(FileSystem& files, const std::string& device);

}  // namespace truss::disk
