#pragma once

#include <cstddef>
#include <string>

namespace truss {

/// An optional ability of a FileSystem: it knows the sector size of its devices. Thread: any.
class SectorSizes {
 public:
  virtual ~SectorSizes() = default;
  /// Returns the smallest number of bytes that the device under the directory `dir` writes without
  /// reading them first. It is a power of two from 512 to kDirectAlign. Direct writes to files in
  /// `dir` need only this alignment.
  virtual std::size_t sector_bytes(const std::string& dir) = 0;
};

}  // namespace truss
