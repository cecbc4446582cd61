#pragma once

#include <optional>

#include "truss/bolt/bolt.h"
#include "truss/bolt/page.h"

namespace truss::bolt {

/// Reads records whose values never change once they are written, such as etcd's revisions.
///
/// Bucket::get() verifies every page on the way to a record. If the value of a key cannot change,
/// any intact record with that key is the right one, so it is enough to verify the record itself.
/// A key that is not found this way is looked up with Bucket::get(). Ascending keys are fastest.
///
/// Thread: one. The lookup must not outlive the bucket's transaction.
class ImmutableLookup {
 public:
  /// How the pages that are not in the page cache are read.
  enum class Misses : std::uint8_t {
    kReadAhead,  ///< A page fault reads them, along with their neighbors.
    kExact,      ///< Only they are read, which takes system calls even for cached pages.
  };

  explicit ImmutableLookup(Bucket bucket, Misses misses = Misses::kReadAhead)
      : bucket_(bucket), is_exact_(misses == Misses::kExact) {}

  /// Same as Bucket::get().
  Result<std::optional<ByteView>> get(ByteView key);

 private:
  bool descend(ByteView key);
  bool is_near(ByteView key) const;
  bool find_in_leaf(ByteView key, KeyValue& out);
  bool load(std::uint64_t id);
  void request(const char* start, std::uint64_t bytes) const;

  Bucket bucket_;
  bool is_exact_;
  PageRef leaf_;            ///< the leaf of the previous key; not necessarily verified
  std::uint32_t next_ = 0;  ///< the index of the element after the previous key
  std::uint32_t leaf_checksum_ = 0;
  bool leaf_verified_ = false;
};

}  // namespace truss::bolt
