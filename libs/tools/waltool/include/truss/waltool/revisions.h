#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "truss/display/transaction.h"
#include "truss/waltool/entries.h"

/// Relates WAL entries, which have no revision numbers, to the revisions in the member's database.
/// The functions take no lock, and hold a summary of the WAL's writes in memory.
namespace truss::waltool {

/// What applying an entry did.
struct EntryEffect {
  std::int64_t revision = 0;  ///< the revision that it created, or 0 if it changed no key
  /// kRejected for any entry that is known to have failed, for example during an alarm.
  display::Branch branch = display::Branch::kUnknown;
};
using EntryEffects = std::map<raft::Index, EntryEffect>;

/// Returns the effects of the puts, deletions, transactions and lease revocations for which the
/// database shows them. Entries that it has not applied are left out, as are many compacted ones.
/// *Errors:* kNotFound without a database; kCorruption; I/O.
Result<EntryEffects> entry_effects(FileSystem& fs, const DataDir& dir);

/// Returns the entry that created `revision`.
/// \param scratch  a path that does not exist, or empty. If the database leaves the answer open and
/// the WAL holds the whole history, the WAL is replayed in a temporary directory of this name.
/// *Errors:* kNotFound without a database; kOutOfRange for a revision outside the WAL;
/// kFailedPrecondition, with the candidates, if several entries can have created it; I/O.
Result<raft::Index> index_of_revision(FileSystem& fs, const DataDir& dir, std::int64_t revision,
                                      const std::string& scratch = "");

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
                                          const std::function<void(std::uint64_t)>& progress,
                                          LogCoverage& coverage);

}  // namespace truss::waltool
