#pragma once

#include <cstdint>
// Debian 12's Abseil needs <cstdint>, but does not include it.
#include <absl/container/flat_hash_map.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "truss/bolt/intact_reader.h"
#include "truss/mvcc/store.h"
#include "truss/recovery/peer_messages.h"

namespace truss::recovery {

/// One committed state of a database file that may be corrupt in places. It supplies only records
/// whose checksums are valid, and only where they equal those of the state that is asked for:
///
/// - Buckets other than `key` change in place, so they need the same consistent index.
/// - Records of the bucket `key` never change. Above the compactions of both states they are the
///   same everywhere. Below, this view must not have compacted further than the target, and it
///   leaves out what the target's compaction removes. Raw ranges of two members could not be mixed:
///   a put from one whose tombstone the other has removed would bring a deleted key back.
///
/// The file is read with pread, so a read error is just another corrupt page.
/// Thread: one at a time, which may block.
class DatabaseView {
 public:
  /// Returns the usable states of a file that nobody writes to, newest first.
  static std::vector<std::shared_ptr<DatabaseView>> of_file(FileSystem& files,
                                                            const std::string& path);
  /// Commits the batch of a running member, and pins the result. `done` runs on `executor`.
  /// Errors: kCorruption if the bucket `meta` is corrupt; I/O.
  using Pinned = absl::AnyInvocable<void(Result<std::shared_ptr<DatabaseView>>)>;
  static void pin(mvcc::Backend& backend, const mvcc::Store& store, Executor& executor,
                  Pinned done);

  DatabaseView(std::shared_ptr<File> file, const std::string& path, const bolt::Meta& meta);

  const DatabaseState& state() const { return state_; }
  bool has_checksums() const { return has_checksums_; }
  /// Returns about a mebibyte at most. The chunk always ends after `query.from`.
  /// Errors: kAborted if the running member has compacted beyond the target meanwhile.
  Result<RecordChunk> read(const RecordQuery& query);
  /// Like read(), but also returns the records that an unfinished compaction will delete. It thus
  /// never has to scan other records.
  Result<RecordChunk> read_stored(RecordQuery query);

 private:
  /// The newest revision of each key that changed between the last finished compaction and `at`.
  struct Changes {
    std::int64_t at = 0;
    absl::flat_hash_map<std::string, schema::Revision> newest{};
    BucketPosition complete_from{};  ///< changes before this place may be missing
  };

  Result<> load_state();
  Result<> load_meta_record(ByteView key, ByteView value);
  /// The first place from which this view can supply the bucket of `query`.
  BucketPosition usable_from(const RecordQuery& query);
  const Changes& changes_until(std::int64_t at);
  Result<bool> survives(ByteView key, ByteView value, std::int64_t at);
  Result<RecordChunk> read_range(const RecordQuery& query, const BucketPosition& end);

  const std::shared_ptr<File> file_;
  const bolt::IntactReader reader_;
  const bool has_checksums_;
  DatabaseState state_;
  std::int64_t finished_compaction_ = 0;
  std::optional<Changes> changes_;
  // These two are set for a running member. Its key index makes `changes_` unnecessary.
  std::optional<mvcc::Backend::Snapshot> pinned_;
  const mvcc::Store* store_ = nullptr;
};

}  // namespace truss::recovery
