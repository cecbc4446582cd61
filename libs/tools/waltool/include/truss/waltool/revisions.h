#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "truss/common/error.h"
#include "truss/common/file_system.h"
#include "truss/raft/types.h"
#include "truss/waltool/data_dir.h"

/// Relates WAL entries, which have no revision numbers, to the revisions in the member's database.
/// The functions take no lock, and hold a summary of the WAL's writes in memory.
namespace truss::waltool {

/// What applying an entry did.
struct EntryEffect {
  std::int64_t revision = 0;        ///< the revision that it created, or 0 if it changed no key
  std::optional<bool> succeeded{};  ///< of a transaction with compares, the branch that ran
  bool rejected = false;            ///< it is known to have failed, for example during an alarm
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

}  // namespace truss::waltool
