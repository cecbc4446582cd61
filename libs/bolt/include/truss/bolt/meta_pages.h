#pragma once

#include <cstdint>
#include <string>

#include "truss/bolt/meta.h"
#include "truss/common/file_system.h"

/// Reads the two meta pages of a bolt file that any program may have written or may still be
/// writing.
namespace truss::bolt {

/// The largest page size that can be read. It is the largest size that bbolt probes for.
inline constexpr std::uint32_t kMaxReadPageSize = 16 << 20;
/// The largest page size that can be written. Up to this size, a page's 16-bit element count cannot
/// overflow, even with the smallest key-value pairs.
inline constexpr std::uint32_t kMaxWrittenPageSize = 1 << 20;

constexpr bool readable_page_size(std::uint64_t n) {
  return n >= kMinPageSize && n <= kMaxReadPageSize && (n & (n - 1)) == 0;
}

/// Reads a meta page. A checksum of 0 is valid, as in bbolt 1.3.6. The freelist page is not
/// validated, because the tree can be read without it. Errors: kCorruption.
Result<Meta> decode_tree_meta(ByteView page);

/// Whether `meta` refers to a freelist page outside the file's data pages.
bool freelist_out_of_range(const Meta& meta);

/// Reads the start of `file`, as many bytes as choose_meta() needs. Errors: I/O.
Result<std::string> read_head(File& file);

/// Whether `error`, returned by File::try_lock, means that the file system does not support locks.
/// Some NFS mounts do not.
bool has_no_locks(const Error& error);

/// Detects commits by another process, without taking a lock. Every commit changes a meta page, and
/// no page of a committed state is overwritten until the next state is committed. Therefore, data
/// read from the newest state is consistent if neither meta page changed during the read.
/// Thread: any.
class CommitWatch {
 public:
  /// Starts watching `file`, which must outlive the watch. Call this function before reading
  /// anything from the file, including its size. Errors: I/O.
  static Result<CommitWatch> begin(File& file);

  /// Whether a meta page or the file size has changed since begin(), or can no longer be read.
  bool moved_on() const;

 private:
  CommitWatch(File& file, std::uint64_t page_size) : file_(&file), page_size_(page_size) {}
  Result<std::string> stamp() const;

  File* file_;
  std::uint64_t page_size_;
  std::string before_;
};

}  // namespace truss::bolt
