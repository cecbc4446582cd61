#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "truss/bolt/builder.h"
#include "truss/recovery/record_sources.h"

namespace truss::recovery {

/// The path at which a repair writes the new database. A start removes a file left there.
std::string rebuilt_db_path(const std::string& snap_dir);

/// Writes a new database file that holds one state, the target. It takes each range of records from
/// the first source that can supply it, so a later source is asked only for what the earlier ones
/// lack. The corrupt file is never changed, so a crash during a repair loses nothing.
/// Lives on: the executor of the PeerRpcService.
class DatabaseRebuild : public std::enable_shared_from_this<DatabaseRebuild> {
 public:
  struct Outcome {
    /// kDataLoss, naming the records, if no source has some of them; kUnavailable if a source that
    /// may have them has failed; I/O. The file is removed on any error.
    Result<> status;
    schema::BucketId bucket = schema::BucketId::kKey;  ///< where the error occurred
    std::string records_by_source{};                   ///< how many records each source supplied
  };
  using Done = absl::AnyInvocable<void(Outcome)>;

  /// If `path` is empty, the rebuild only checks that the sources have every record.
  /// Durability: if the rebuild succeeds, the file's contents are on disk when `done` runs.
  static void begin(const Services& environment, std::string path, const DatabaseState& target,
                    std::vector<RecordSource> sources, Done done);

  DatabaseRebuild(FileSystem& files, std::string path, const DatabaseState& target, Done done)
      : files_(files), path_(std::move(path)), target_(target), done_(std::move(done)) {}

 private:
  struct SourceProgress {
    RecordSource source;
    BucketPosition usable_from{};  ///< the source lacks the current bucket's records before this
    int failures = 0;              ///< consecutive failed reads
    std::uint64_t records = 0;
  };

  Result<> create(const Services& environment);
  Result<> begin_bucket();
  Result<> end_bucket();
  Result<> next_bucket();
  schema::BucketId bucket() const { return static_cast<schema::BucketId>(bucket_); }
  BucketPosition bucket_end() const;
  void advance();
  void query_next_source();
  Result<> take(SourceProgress& progress, const RecordQuery& query, Result<RecordChunk> chunk);
  Unexpected missing(const BucketPosition& end) const;
  void finish(Result<> status);

  FileSystem& files_;
  const std::string path_;
  const DatabaseState target_;
  Done done_;
  std::vector<SourceProgress> sources_;
  std::unique_ptr<File> file_;
  std::unique_ptr<bolt::Builder> builder_;
  std::uint64_t written_back_ = 0;
  std::size_t bucket_ = 0;
  BucketPosition position_;
  std::map<std::string, std::string> meta_;  ///< the bucket `meta`, which is corrected at its end
  std::string failure_;                      ///< the error of a source that is no longer asked
};

}  // namespace truss::recovery
