#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/common/error.h"

namespace truss::bolt {
class Tx;
}

namespace truss::schema {

/// Revisions [first, last], both included.
struct RevisionRange {
  std::int64_t first = 0;
  std::int64_t last = 0;

  friend bool operator==(const RevisionRange&, const RevisionRange&) = default;
};

/// What a db lacks of its own history, as what is left of it shows.
struct MissingHistory {
  static constexpr std::size_t kMaxKeys = 1000;
  /// Above the last compaction each revision changed a key, so each must have a record.
  std::vector<RevisionRange> revisions;
  /// Keys with a version whose predecessor is gone: the first of them, in order of the keys.
  std::vector<std::string> keys;
  std::uint64_t key_count = 0;
  std::int64_t last = 0;  ///< the newest revision that is left; what came after it leaves no trace

  bool whole() const { return revisions.empty() && key_count == 0; }
};

/// Reads bucket `key` once; keeps each key in memory. *Errors:* kCorruption.
/// *Thread:* the transaction's.
Result<MissingHistory> missing_history(bolt::Tx& tx);

/// Has everything up to the last missing revision count as compacted: who asks for a revision in
/// between, or watches from there, is told so instead of getting less than there was. Records stay.
/// Nothing if none is missing. *Errors:* I/O.
Result<> mark_missing_compacted(bolt::Tx& tx, const MissingHistory& missing);

}  // namespace truss::schema
