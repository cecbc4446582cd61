#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "truss/common/error.h"

namespace truss::recovery {

/// Identifies a mounted file system. Directories with the same ID share their free space.
using VolumeId = std::uint64_t;

struct VolumeSpace {
  std::uint64_t size_bytes = 0;
  std::uint64_t free_bytes = 0;  ///< available to any process
};

/// A file without a name, which exists only to occupy disk blocks. It appears in no copy of the
/// data directory, and its blocks are freed however the process exits.
class ReserveFile {
 public:
  virtual ~ReserveFile() = default;
  /// Allocates blocks for a range. After a failure, a part of the range may be allocated.
  virtual Result<> allocate(std::uint64_t offset, std::uint64_t bytes) = 0;
  virtual Result<> truncate(std::uint64_t bytes) = 0;
  /// Returns the bytes that the file really occupies. On a file system that does not preallocate,
  /// such as ZFS, this is less than the size of the file.
  virtual Result<std::uint64_t> allocated_bytes() = 0;
};

/// The operations on whole volumes that FileSystem does not have. Each `dir` is any directory on
/// the volume. Thread: any.
class Volumes {
 public:
  virtual ~Volumes() = default;
  /// Returns 0 if the directory does not exist.
  virtual VolumeId volume_of(const std::string& dir) = 0;
  /// Errors: kUnimplemented if the file system reports no size; I/O errors.
  virtual Result<VolumeSpace> space(const std::string& dir) = 0;
  virtual Result<std::unique_ptr<ReserveFile>> create_reserve_file(const std::string& dir) = 0;
};

/// The kernel's volumes.
class PosixVolumes final : public Volumes {
 public:
  VolumeId volume_of(const std::string& dir) override;
  Result<VolumeSpace> space(const std::string& dir) override;
  Result<std::unique_ptr<ReserveFile>> create_reserve_file(const std::string& dir) override;
};

}  // namespace truss::recovery
