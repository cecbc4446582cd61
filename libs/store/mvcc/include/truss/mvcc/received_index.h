#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "truss/common/bytes.h"

namespace truss::mvcc {

/// Prepares the key index while a database is received, so that the file need not be read again. It
/// can't follow the tree yet, so it notes every page that looks like a leaf of bucket `key`, stale
/// ones too. The later walk of the tree uses only the notes of pages that it reaches.
///
/// Thread: one at a time.
class ReceivedIndex {
 public:
  /// Of notes; pages that would need more aren't noted.
  static constexpr std::size_t kMostBytes = std::size_t{512} << 20;
  struct Range {
    std::uint64_t offset = 0;
    std::uint64_t length = 0;
  };

  /// Whether memory is still spare after about `new_bytes` more were allocated. Thread: any.
  using HasRoom = std::function<bool(std::uint64_t new_bytes)>;

  /// Once `has_room` returns false, the notes are dropped. The store then also frees its old
  /// index before it builds the new one, and reads wait meanwhile. Null: there is always room.
  explicit ReceivedIndex(std::size_t most_bytes = kMostBytes, HasRoom has_room = nullptr);
  ~ReceivedIndex();
  ReceivedIndex(const ReceivedIndex&) = delete;
  ReceivedIndex& operator=(const ReceivedIndex&) = delete;

  /// The next bytes of the file, from `offset` on: all before came before. Pages that lie in two
  /// pieces aren't noted. Returns what whoever goes over to the file will still have to read.
  std::vector<Range> take(std::uint64_t offset, ByteView bytes);
  /// Records noted so far.
  std::size_t size() const;

  struct Impl;
  Impl& impl() { return *impl_; }

 private:
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::mvcc
