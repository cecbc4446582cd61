#pragma once

#include <memory>
#include <string>

#include "truss/bolt/builder.h"

namespace truss::mvcc {

/// Copies a database into a new file without free pages, in steps between its commits. Those
/// commits may only append to the bucket `key`. The last step copies all other buckets.
/// Thread: the database's writer.
class DatabaseCopy {
 public:
  /// `source` is borrowed, and `file` is the empty file at `path`.
  DatabaseCopy(bolt::DB& source, std::unique_ptr<File> file, const std::string& path);

  /// Returns whether the copy is complete. It then equals the last commit, and is on disk.
  /// Errors: kCorruption; I/O.
  Result<bool> step();
  /// The state of the complete copy.
  const bolt::Meta& meta() const { return meta_; }

 private:
  /// Copies about `max_bytes` from the key `from` on. Returns the next key, or "" at the end.
  Result<std::string> copy_pairs(bolt::Bucket bucket, ByteView from, std::uint64_t max_bytes);
  Result<> copy_other_buckets(bolt::Tx& tx);
  Result<> write_back();

  bolt::DB& source_;
  const std::unique_ptr<File> file_;
  bolt::Builder builder_;
  bolt::Meta meta_;
  std::string next_key_;         ///< empty before the first step
  std::uint64_t pages_written_;  ///< by the source's commits, as of the last step
  std::uint64_t submitted_bytes_ = 0;
};

}  // namespace truss::mvcc
