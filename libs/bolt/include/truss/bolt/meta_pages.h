#pragma once

#include <cstdint>
#include <string>

#include "truss/bolt/meta.h"
#include "truss/common/file_system.h"

/// The two meta pages of a file that any program may have written, or may be writing.
namespace truss::bolt {

/// Files are read with pages up to this size, the largest that bbolt looks for.
inline constexpr std::uint32_t kMaxReadPageSize = 16 << 20;
/// Up to here the 16 bits of a page's element count suffice, however small the pairs.
inline constexpr std::uint32_t kMaxWrittenPageSize = 1 << 20;

constexpr bool readable_page_size(std::uint64_t n) {
  return n >= kMinPageSize && n <= kMaxReadPageSize && (n & (n - 1)) == 0;
}

/// As decode_meta(), but takes any freelist page: the tree is whole without it.
Result<Meta> decode_tree_meta(ByteView page);

/// True if the meta names a freelist page that the file can't have.
bool freelist_out_of_range(const Meta& meta);

/// Reads as much of the beginning of a file as choose_meta() needs. Errors: I/O.
Result<std::string> read_head(File& file);

/// True for the error of File::try_lock where the file system has no locks, as some NFS mounts.
bool has_no_locks(const Error& error);

/// Tells whether a file has moved on. A commit changes a meta page, and no page of a state is
/// written over before the next one is committed: so what was read of the newest state while both
/// stayed as they were is whole. That holds without any lock. *Thread:* any.
class CommitWatch {
 public:
  /// Call it before anything else is read, the size too. `file` is borrowed. Errors: I/O.
  static Result<CommitWatch> begin(File& file);

  /// True if a meta page or the size has changed since, or can no longer be read.
  bool moved_on() const;

 private:
  CommitWatch(File& file, std::uint64_t page_size) : file_(&file), page_size_(page_size) {}
  Result<std::string> stamp() const;

  File* file_;
  std::uint64_t page_size_;
  std::string before_;
};

}  // namespace truss::bolt
