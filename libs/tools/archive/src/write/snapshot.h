#pragma once

#include <algorithm>
#include <memory>
#include <vector>

#include "truss/bolt/bolt.h"
#include "truss/snap/image.h"
#include "write/context.h"
#include "write/inbox.h"
#include "write/source.h"

namespace truss::archive {

/// A member's snapshot in an unlinked file. *Thread:* one at a time.
class Snapshot {
 public:
  explicit Snapshot(std::unique_ptr<File> empty) : file_(std::move(empty)) {}

  /// Appends the next bytes of the stream. *Errors:* I/O errors.
  Result<> append(ByteView bytes);
  /// Verifies the stream's trailing SHA-256 and opens the database. *Errors:* kCorruption.
  Result<> finish();

  // The functions below require finish().
  bolt::DB& db() { return *db_; }
  std::int64_t revision() const { return revision_; }
  const std::optional<RestoreMarker>& marker() const { return marker_; }
  /// Makes the base backup end at an earlier revision, which must not be compacted.
  void rewind(std::int64_t revision) { rewound_to_ = revision; }
  /// Returns the revision of the base backup that is made from this snapshot.
  std::int64_t base_backup_revision() const { return rewound_to_.value_or(revision_); }
  /// Sets the fields of a base backup's header that describe the database.
  void describe(ObjectHeader& header) const;
  /// Checks that `source` serves the snapshot's keys. A proxy with --namespace does not: it filters
  /// and renames keys, but passes snapshots through. Returns: false if no key could be compared.
  /// *Errors:* kInvalidArgument if the key spaces differ; the member's errors.
  Result<bool> check_key_space(Source& source);

  MonoTime taken;  ///< The snapshot contains nothing newer than this time.

 private:
  Result<> write_multiple_of(std::size_t unit);

  std::unique_ptr<File> file_;
  std::uint64_t size_ = 0;
  std::string unwritten_;  ///< The end of the stream so far, which may include the SHA-256.
  snap::ImageHasher hasher_;
  std::unique_ptr<FileSystem> opener_;
  std::unique_ptr<bolt::DB> db_;
  std::int64_t revision_ = 0;
  std::optional<std::int64_t> rewound_to_;
  std::int64_t compact_revision_ = 0;
  std::optional<RestoreMarker> marker_;
};

/// Downloads a snapshot in steps. The destructor cancels the call. *Thread:* one.
class SnapshotDownload {
 public:
  /// Both arguments are borrowed. *Errors:* those of Host::scratch_file().
  static Result<std::unique_ptr<SnapshotDownload>> begin(Context& context, Source& source);
  /// Downloads a whole snapshot. *Errors:* those of begin() and step(); kCanceled at a stop.
  static Result<std::unique_ptr<Snapshot>> run(Context& context, Source& source);

  /// Writes the bytes that have arrived. Returns: the snapshot once it is complete, otherwise null.
  Result<std::unique_ptr<Snapshot>> step();
  void wait(Duration timeout) { call_.wait(timeout); }

 private:
  SnapshotDownload(Context& context, Source& source, std::unique_ptr<File> file);

  Context& context_;
  std::unique_ptr<Snapshot> snapshot_;
  Inbox call_;
  MonoTime last_heard_;
};

/// Keeps a scan of a mapped database from growing the resident memory. The kernel may map 2 MiB
/// around each page that is touched, and the pages of an old database are scattered.
class ResidentLimit {
 public:
  explicit ResidentLimit(const bolt::Tx& tx) : tx_(tx) {}
  /// Call this for each record that the scan reads. It releases the mapped pages when the scan
  /// has touched more than kMaxRegions different regions of 2 MiB.
  void touched(const char* address) {
    const std::uintptr_t region = reinterpret_cast<std::uintptr_t>(address) >> 21;
    if (std::ranges::find(regions_, region) != regions_.end()) return;
    if (regions_.size() == kMaxRegions) {
      tx_.drop_resident();
      regions_.clear();
    }
    regions_.push_back(region);
  }

 private:
  static constexpr std::size_t kMaxRegions = 4;

  const bolt::Tx& tx_;
  std::vector<std::uintptr_t> regions_;
};

/// Passes each put in a database to `visit`, oldest first. *Errors:* kCorruption.
Result<> for_each_put(bolt::DB& db, const std::function<void(const schema::KeyValueView&)>& visit,
                      std::int64_t first_revision = 0);

}  // namespace truss::archive
