#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "truss/waltool/entries.h"

namespace truss::waltool {

/// A WAL entry that requests a write to a key.
struct KeyEvent {
  raft::Index index;
  raft::Term term;
  std::string data;
  bool committed = false;
  /// The revision at which the entry changed the key. It is 0 if the entry changed nothing, is not
  /// applied yet, has a compacted revision, or is one of several that could have made the change.
  std::int64_t revision = 0;
  bool deleted = false;  ///< the entry deleted the key at `revision`

  LogEntry entry() const { return {index, term, raft::EntryType::kNormal, data, committed}; }
};

/// Returns the entries that `filter` accepts and the revocations of the key's leases, in order,
/// each with the revision of `key` that it created. The result, all revocations and a summary of
/// the WAL's writes are held in memory. If the database is unreadable, the revisions are left at 0.
/// *Errors:* those of each_entry().
/// \param progress  called with the number of WAL bytes read so far
Result<std::vector<KeyEvent>> key_history(FileSystem& fs, const DataDir& dir, ByteView key,
                                          const std::function<bool(const LogEntry&)>& filter,
                                          const std::function<void(std::uint64_t)>& progress = {},
                                          LogCoverage* coverage = nullptr);

}  // namespace truss::waltool
