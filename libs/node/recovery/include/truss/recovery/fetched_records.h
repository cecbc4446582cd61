#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "truss/recovery/record_sources.h"

namespace truss::recovery {

/// Keeps the records of the bucket `key` that a repair has fetched in the file `db.tmp.fetched`, so
/// that a repair which is interrupted does not fetch them again.
///
/// The file is only a cache, so it is never synced and its errors are ignored. The cluster may have
/// compacted since it was written. The peer therefore still lists the records of each range, with
/// checksums in place of the values, and a kept value is used only if it has that checksum.
/// Thread: one at a time; reads run on the executor of the PeerRpcService.
class FetchedRecords {
 public:
  /// Finds the records that earlier processes have kept in `snap_dir`. Changes nothing.
  /// `free_bytes` is the free space of that directory's disk, if it is known.
  FetchedRecords(FileSystem& files, const std::string& snap_dir,
                 std::optional<std::uint64_t> free_bytes);

  /// Bounds the file by twice the size of the new database, and by the disk space that the new
  /// database leaves. Nothing is kept before the first call.
  void set_database_size(std::uint64_t bytes);
  /// Returns `peer` with reads that use and extend this file. This object must outlive the result.
  RecordSource cached(RecordSource peer);
  /// Removes the file, and keeps nothing more.
  void discard();

 private:
  /// One chunk in the file. It holds records from revision `first` up to revision `next`.
  struct Frame {
    std::uint64_t first = 0;
    std::uint64_t next = 0;
    std::uint64_t offset = 0;
    std::uint64_t length = 0;

    bool covers(std::uint64_t revision) const { return first <= revision && revision < next; }
  };
  using Read = decltype(RecordSource::read);

  void load_frames();
  void resume(const Read& read, const RecordQuery& query, RecordSource::Done done);
  void fetch(const Read& read, const RecordQuery& query, RecordSource::Done done);
  void fill_in_values(const BucketPosition& from, RecordChunk& chunk);
  void append(const BucketPosition& from, const RecordChunk& chunk);
  void truncate(std::uint64_t bytes);

  FileSystem& files_;
  const std::string path_;
  std::unique_ptr<File> file_;
  std::vector<Frame> frames_;
  std::uint64_t end_ = 0;                  ///< of the last intact frame
  std::uint64_t disk_bytes_ = UINT64_MAX;  ///< for this file and the new database together
  std::uint64_t max_bytes_ = 0;
  std::uint64_t enough_bytes_ = 0;  ///< a file of this size holds mostly compacted records
  bool discarded_ = false;
};

}  // namespace truss::recovery
