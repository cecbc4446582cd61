#pragma once

#include <memory>
#include <string>
#include <vector>

#include "truss/common/forwarding_files.h"

namespace truss::tool {

/// A file system whose files are only read, and take no locks (they say that they have): for
/// looking at what its owner has locked and may be writing. *Thread:* as of the one it is made
/// from.
class UnlockedFiles final : public ForwardingFileSystem {
 public:
  explicit UnlockedFiles(FileSystem& fs) : ForwardingFileSystem(fs) {}
  /// *Errors:* kPermissionDenied if `options` ask for more than reading.
  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override;
  Result<> make_dir(const std::string& path, std::uint32_t mode) override;
  Result<> rename(const std::string& from, const std::string& to) override;
  Result<> remove(const std::string& path) override;
  Result<> sync_dir(const std::string& path) override;
};

/// The same for temporary files that only this process knows: they are written too, also where the
/// file system has no locks.
class PrivateFiles final : public ForwardingFileSystem {
 public:
  explicit PrivateFiles(FileSystem& fs) : ForwardingFileSystem(fs) {}
  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override;
};

}  // namespace truss::tool
