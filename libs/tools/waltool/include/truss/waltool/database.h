#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "truss/bolt/bolt.h"
#include "truss/common/process.h"
#include "truss/schema/buckets.h"
#include "truss/schema/history.h"
#include "truss/schema/revision.h"
#include "truss/schema/summary.h"

/// Reads and edits a member's database file. Errors: kCorruption; I/O. Thread: one that may block.
namespace truss::waltool {

using schema::BucketId;
using Pairs = std::vector<std::pair<std::string, std::string>>;

/// The membership records of a database, byte for byte.
struct DbMembers {
  Pairs members;
  Pairs removed;
  std::optional<std::string> conf_state;

  friend bool operator==(const DbMembers&, const DbMembers&) = default;
};

/// A database file with one open transaction. A missing bucket reads as an empty one.
class OpenDb {
  std::unique_ptr<FileSystem> unlocked_;
  std::unique_ptr<bolt::DB> file_;

 public:
  /// Reads the transaction `txid`, or the newest for 0, without a lock.
  static Result<OpenDb> read(FileSystem& fs, const std::string& path, std::uint64_t txid = 0);
  /// Locks the file, and creates it if it is missing. A file without page checksums gets none. A
  /// failed write ends `process`, or aborts without one. Errors: kUnavailable if the file is in
  /// use. Durability: the changes are on disk after `tx.commit()`.
  static Result<OpenDb> edit(FileSystem& fs, const std::string& path, Process* process = nullptr);

  Result<std::optional<bolt::Bucket>> find(BucketId id) { return tx.bucket(bucket_name(id)); }
  Result<bolt::Bucket> make(BucketId id) { return tx.create_bucket_if_absent(bucket_name(id)); }
  Result<std::optional<ByteView>> get(BucketId id, ByteView key);
  /// Returns the revision of the last record, or 0.
  Result<std::int64_t> last_revision();

  /// Calls `visit(pair)` for the keys from `first` to before `end`, or to the last if that is
  /// empty.
  Result<> each_pair(BucketId id, const auto& visit, ByteView first = {}, ByteView end = {}) {
    TRUSS_ASSIGN(const auto bucket, find(id));
    if (!bucket) return {};
    bolt::Cursor cursor = bucket->cursor();
    TRUSS_ASSIGN(auto pair, first.empty() ? cursor.first() : cursor.seek(first));
    while (pair && (end.empty() || pair->key < end)) {
      TRUSS_TRY(visit(*pair));
      TRUSS_ASSIGN(pair, cursor.next());
    }
    return {};
  }
  /// Calls `visit(revision, pair)` for each record of the revisions `range`.
  Result<> each_record(const auto& visit, schema::RevisionRange range = {0, INT64_MAX}) {
    const auto decode = [&](const bolt::KeyValue& pair) -> Result<> {
      TRUSS_ASSIGN(const auto at, schema::decode_revision(pair.key));
      return visit(at, pair);
    };
    const schema::RevisionKey first({range.first, 0}), end({range.last, INT64_MAX});
    return each_pair(BucketId::kKey, decode, first.view(),
                     range.last < INT64_MAX ? end.view() : "");
  }
  Result<Pairs> pairs(BucketId id);
  /// Makes `pairs` the only contents of the bucket.
  Result<> replace(BucketId id, const Pairs& pairs);

  Result<DbMembers> members();
  /// Replaces the membership records, and commits.
  Result<> commit_members(const DbMembers& records);
  /// Lists exactly `current` as members, adds `retired` to the removed ones, and commits.
  Result<> commit_members(const std::vector<cluster::Member>& current,
                          const std::vector<cluster::Member>& retired);

  bolt::Tx tx{nullptr};
};

/// Reads the summary of a database, including its revision, without a lock.
/// \param txid  the transaction to read, or 0 for the newest
Result<schema::Summary> read_db(FileSystem& fs, const std::string& path, std::uint64_t txid = 0);
/// Returns the revision that a member serves from `db`, whose last records may be compacted.
std::int64_t current_revision(const schema::Summary& db);

}  // namespace truss::waltool
