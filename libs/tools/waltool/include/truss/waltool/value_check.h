#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/waltool/evidence.h"

namespace truss::waltool {

namespace history {
struct History;
}

/// A record that differs from the put that created it.
struct WrongRecord {
  std::string key;
  std::int64_t revision = 0;
  std::string logged_key{};  ///< differs from `key` if the key is the corrupt part
  raft::Index entry{};       ///< the entry with the correct value, or 0 if that is uncertain
};

struct ValueCheck {
  std::uint64_t equal = 0;             ///< stored values that the WAL has too
  std::uint64_t unchecked = 0;         ///< stored values whose puts may not be in the WAL
  std::int64_t unchecked_through = 0;  ///< the WAL has confirmed the records of later revisions
  std::vector<WrongRecord> wrong{};
  /// Records whose version, revisions or lease the WAL cannot have produced. They are found only if
  /// it holds the whole history. A lost or wrong record makes its successor appear here too.
  std::vector<WrongRecord> wrong_metadata{};
  /// The rest of the database fits the WAL, so `wrong` shows corruption and not another history.
  bool isolated = false;
  /// The database has a record of the last applied write, so it has lost no revision at its end.
  bool has_last_write = false;

  /// Describes `wrong`, or else `wrong_metadata`, in one line without values. At least one of the
  /// two must be nonempty.
  std::string message() const;
};

/// Compares the database's values with the WAL's puts. etcd's database has no checksums, so
/// nothing else on a member reveals a changed value. A value counts as wrong only if the WAL covers
/// its revision and no put accounts for it, whether or not that put took effect. Takes no lock, and
/// holds about 100 bytes for each of the WAL's writes in memory. *Errors:* kCorruption; I/O.
Result<ValueCheck> compare_values(FileSystem& fs, const Evidence& evidence);
/// Does the same on the History that was read from `dir`.
Result<ValueCheck> compare_values(FileSystem& fs, const DataDir& dir, const history::History& past);

/// Gives each record with a known `entry` the logged value, in the file `dir.db`, and removes it
/// from `wrong`. *Errors:* kCorruption; I/O. *Durability:* the changes are on disk.
Result<> correct_values(FileSystem& fs, const DataDir& dir, std::vector<WrongRecord>& wrong);

}  // namespace truss::waltool
