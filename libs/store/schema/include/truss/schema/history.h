#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/common/error.h"

namespace truss::bolt {
class Tx;
}

namespace truss::schema {

/// An inclusive range of revisions.
struct RevisionRange {
  std::int64_t first = 0;
  std::int64_t last = 0;

  friend bool operator==(const RevisionRange&, const RevisionRange&) = default;
};

/// The gaps in a database's history that can be inferred from its remaining records.
struct MissingHistory {
  static constexpr std::size_t kMaxKeys = 1000;
  /// Revisions that have no record. Every revision after the last compaction changed a key, so it
  /// should have one.
  std::vector<RevisionRange> revisions;
  /// The first kMaxKeys keys, in key order, that have a version whose predecessor is missing.
  std::vector<std::string> keys;
  std::uint64_t key_count = 0;
  /// The newest remaining revision; the loss of later revisions cannot be detected.
  std::int64_t last = 0;

  bool whole() const { return revisions.empty() && key_count == 0; }
};

/// Finds the gaps by scanning the `key` bucket once. Holds a fingerprint of every key in memory.
/// Errors: kCorruption. Thread: the transaction's.
Result<MissingHistory> missing_history(bolt::Tx& tx);
/// Finds only MissingHistory::revisions, which needs no memory for keys. Errors: the same.
Result<std::vector<RevisionRange>> missing_revisions(bolt::Tx& tx);

/// Marks the database as compacted up to the last missing revision. A client that reads or watches
/// from an earlier revision then gets a compaction error instead of incomplete data. No records are
/// deleted. Does nothing if no revision is missing. Errors: I/O.
Result<> mark_missing_compacted(bolt::Tx& tx, const MissingHistory& missing);

/// Returns the revision at which a member on this database would start. Errors: kCorruption.
Result<std::int64_t> current_revision(bolt::Tx& tx);

/// Makes `from + bump` the database's revision, schedules a compaction at it, and returns it. A
/// member performs that compaction when it starts. Source: etcdutl's unsafeBumpBucketsRevision and
/// unsafeMarkRevisionCompacted. Errors: kInvalidArgument if the revision would overflow; I/O.
Result<std::int64_t> bump_revision(bolt::Tx& tx, std::int64_t from, std::uint64_t bump);

}  // namespace truss::schema
