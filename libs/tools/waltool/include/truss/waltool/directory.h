#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "truss/waltool/evidence.h"

namespace truss::waltool {

/// How much of a directory has been read. Each depth includes the previous ones.
enum class Depth : std::uint8_t {
  kNothing,
  kSnapDir,   ///< the `.snap` files and the summary of the database; judge() needs more
  kFiles,     ///< the WAL
  kDatabase,  ///< every page and record, compared with the WAL; see Examination
  kStart,     ///< the decision of the member's recovery table, which judge() needs to be exact
};

/// The description of a data directory. It reads each part once, and only when it is asked to. It
/// takes no lock, and never writes to the directory. Thread: one that may block.
class Directory {
 public:
  struct Progress {
    std::function<void(std::uint64_t)> wal_bytes{};
    std::function<void(double)> database_share{};
  };

  Directory(FileSystem& fs, DataDir paths) : fs_(&fs), paths_(std::move(paths)) {}

  /// Extends evidence() to `depth`, and returns a copy of it.
  /// *Errors:* kNotFound without segments; kUnavailable if a running member has disturbed every
  /// attempt; kFailedPrecondition after an interrupted `walctl reset-members`; I/O.
  Result<Evidence> read(Depth depth, const Progress& progress);
  Result<Evidence> read(Depth depth = Depth::kFiles) { return read(depth, {}); }

  /// Invariant: read() has succeeded.
  const Evidence& evidence() const;

  /// Returns the evidence for a command that does not make the member's repairs. It has the
  /// member's decision only if that is a plain start, so the command accepts whatever is CLEAN.
  /// *Errors:* kFailedPrecondition for the directory of a replica; those of read().
  Result<Evidence> evidence_for_edit();

  /// Returns the revision that the member would serve as the only voter, which includes the writes
  /// that are only in the WAL. If there are such writes, it applies them to a copy of the database
  /// in the temporary directory `scratch`, which must not exist.
  /// *Errors:* kCorruption without a usable database; kUnavailable if the database changes; I/O.
  Result<std::int64_t> served_revision(const std::string& scratch);

 private:
  Result<Evidence> gather_without_wal() const;
  Result<Evidence> gather(const Progress& progress) const;
  Result<> examine_db(const Progress& progress);

  FileSystem* fs_;
  DataDir paths_;
  Depth depth_ = Depth::kNothing;
  Evidence evidence_{};
};

/// Checks that no file that a verdict depends on only seems to be missing.
/// *Errors:* kNotFound for a dangling link; kPermissionDenied; I/O.
Result<> check_reachable(FileSystem& fs, const DataDir& dir);

/// Returns one warning for each `.wal` file that segments_of() ignores.
std::vector<std::string> ignored_segments(FileSystem& fs, const DataDir& dir);

/// Returns one line for each file that Directory had to leave out without recording that in
/// `evidence`. Call it only if no member is writing the files.
std::vector<std::string> ignored_files(FileSystem& fs, const Evidence& evidence);

/// Returns one line for each unreadable part that `evidence` records, for commands whose own output
/// does not list them.
std::vector<std::string> unreadable_parts(const Evidence& evidence);

}  // namespace truss::waltool
