#pragma once

#include <functional>
#include <memory>

#include "format/object.h"
#include "truss/bolt/bolt.h"
#include "truss/snap/image.h"

namespace truss::archive {

/// A member's snapshot in a file without a name. *Thread:* one at a time.
class SnapshotCopy {
 public:
  explicit SnapshotCopy(std::unique_ptr<File> empty) : file_(std::move(empty)) {}

  /// The next bytes of the stream. *Errors:* I/O.
  Result<> append(ByteView bytes);
  /// Compares the SHA-256 that came last, opens the db and tells `head` of it. *Errors:*
  /// kCorruption.
  Result<> finish(Head& head);
  /// After finish().
  bolt::DB& db() { return *db_; }

 private:
  std::unique_ptr<File> file_;
  std::uint64_t size_ = 0;
  std::string unwritten_;  ///< its last 32 bytes may be the SHA-256
  snap::ImageHasher hasher_;
  std::unique_ptr<FileSystem> opener_;
  std::unique_ptr<bolt::DB> db_;
};

/// Stores every pair of `db` as a base. Returns: its size.
/// *Errors:* kCorruption of the db; kCanceled once `stop` says so; those of the store.
Result<std::uint64_t> store_base(Store& store, bolt::DB& db, const Head& head, const Key& key,
                                 const std::function<bool()>& stop);

}  // namespace truss::archive
