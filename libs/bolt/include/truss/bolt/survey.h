#pragma once

#include <compare>
#include <string>

#include "truss/bolt/sound_root.h"

/// Walks that skip the leaves of one bucket that the caller has seen before.
///
/// Every other page is read and verified against the checksum in its parent. A chain of checksums
/// therefore ties each skipped leaf to the root checksum. The walks use reads instead of a memory
/// mapping, so an unreadable page is an error and not a signal.
namespace truss::bolt {

/// Identifies the contents of a leaf by the page ID, checksum and key that its parent stores. A
/// page that is freed and reused for another leaf gets a different LeafName.
struct LeafName {
  std::uint64_t page = 0;
  std::uint32_t checksum = 0;
  std::uint32_t key_checksum = 0;  ///< the CRC-32C of the leaf's key in its parent

  friend auto operator<=>(const LeafName&, const LeafName&) = default;
};

/// Receives the leaves of a bucket in key order.
class LeafVisitor {
 public:
  virtual ~LeafVisitor() = default;
  /// Is called once for each page of the bucket. If the visitor has seen a leaf of this name, it
  /// returns the number of its pages, overflow pages included. Otherwise it returns 0.
  virtual std::uint64_t recognize(const LeafName& name) = 0;
  /// Is called for each other leaf, which is verified and valid during the call. The visitor must
  /// reject a leaf that holds buckets. An error ends the walk.
  virtual Result<> read(const LeafName& name, const PageRef& leaf) = 0;
  /// Whether the next pages should be read ahead, which is wasted if they are in the page cache.
  virtual bool wants_read_ahead() { return true; }
};

/// Walks the top-level bucket `bucket` in the state that `tx` began with. `file` holds that state.
/// Errors: kFailedPrecondition if the state has no checksums; kCorruption; those of `visitor`.
/// Thread: any, while `tx` is open.
Result<> survey_bucket(const Tx& tx, File& file, ByteView bucket, LeafVisitor& visitor);

/// Does the same for the newest state of the file at `path`, walks all other buckets too, and
/// returns what find_sound_root() would. It never returns the older root, but fails instead.
/// Errors: those of survey_bucket() and find_sound_root().
Result<SoundRoot> survey_file(FileSystem& fs, const std::string& path, ByteView bucket,
                              LeafVisitor& visitor);

}  // namespace truss::bolt
