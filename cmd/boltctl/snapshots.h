#pragma once

#include <string>

#include "truss/common/file_system.h"
#include "truss/waltool/refill.h"

/// Turns a salvaged database into a snapshot: replays the member's WAL and appends a SHA-256 hash.
namespace truss::boltctl {

/// The result of replaying a member's WAL into a salvaged database.
struct Refilled : waltool::Refill {
  bool has_log = false;
};

/// Replays into `db`, which was salvaged from `source`, the entries that are still in the WAL of
/// the member that owns `source`. Does nothing if `source` is not a member's database. `wal_dir` is
/// empty unless the WAL is outside the data directory. `in_place` means that `db` replaces
/// `source`.
Result<Refilled> refill(FileSystem& files, const std::string& source, const std::string& wal_dir,
                        const std::string& db, bool in_place, waltool::SalvageLosses& losses);
/// Cuts off the unused end, and appends the SHA-256 hash that turns a database file into a
/// snapshot.
Result<> seal(File& image);

}  // namespace truss::boltctl
