#pragma once

#include <cstdint>
#include <string>

namespace truss::disk {

/// Writes to a deleted file succeed, and are lost when it is closed. This class notices that a file
/// is no longer in its directory. It follows the directory if that is moved.
///
/// The link count would not show the deletion on NFS, which renames an open file instead.
/// Thread: one at a time.
class DeletionCheck {
 public:
  DeletionCheck() = default;
  ~DeletionCheck();
  DeletionCheck(const DeletionCheck&) = delete;
  DeletionCheck& operator=(const DeletionCheck&) = delete;

  /// Whether the file that the caller has open as `path` has been deleted or replaced since the
  /// first call with that path. The first call of all opens the directory, which must be the same
  /// for all paths. Returns false if that is unknown.
  bool is_deleted(const std::string& path);

 private:
  int directory_ = -1;
  std::string path_;  ///< the file that has `inode_`
  std::uint64_t inode_ = 0;
};

}  // namespace truss::disk
