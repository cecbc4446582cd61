#pragma once

#include <optional>
#include <string>

#include "truss/common/file_system.h"

/// Turns a salvaged database into a snapshot: replays the member's WAL and appends a SHA-256 hash.
namespace truss::boltctl {

/// The result of replaying a member's WAL into a salvaged database.
struct Refilled {
  std::uint64_t first_entry = 0;  ///< index of the first replayed entry; 0 if none
  std::uint64_t last_entry = 0;
  std::string why_not{};  ///< why the WAL cannot restore the missing data, if so
  bool has_log = false;
  std::optional<std::int64_t> unverified_after{};  ///< as in waltool::Refill
  std::string mismatch{};                          ///< as in waltool::Refill
};

/// Replays into `db`, which was salvaged from `source`, the entries that are still in the WAL of
/// the member that owns `source`. Does nothing if `source` is not a member's database. `wal_dir` is
/// empty unless the WAL is outside the data directory. `in_place` means that `db` replaces
/// `source`.
Result<Refilled> refill(FileSystem& files, const std::string& source, const std::string& wal_dir,
                        const std::string& db, bool in_place);
/// Cuts off the unused end, and appends the SHA-256 hash that turns a database file into a
/// snapshot.
Result<> seal(File& image);

}  // namespace truss::boltctl
