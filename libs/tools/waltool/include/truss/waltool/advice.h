#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/waltool/known_members.h"

/// What `walctl`, `boltctl` and `snapctl` advise for damaged data. situation.h collects the input.
namespace truss::waltool {

/// What a command has found or done.
enum class Finding : std::uint8_t {
  kNothing,
  kUnjudged,    ///< a member's files may need a repair, which only `walctl fsck` can tell
  kRepairable,  ///< without a loss
  kCompressedWal,
  kWrongWalDir,  ///< `--wal-dir` does not fit the database, and the data directory has a WAL too
  kForeignSnapFile,
  kForeignDatabase,
  kLoss,  ///< the member's own files are not enough for a repair
  kMissingWal,
  kCorruptFile,      ///< a database or a snapshot that belongs to no member
  kCorruptFreelist,  ///< the same, if nothing else is wrong
  kCorruptPipe,      ///< the same, if no command can read the input again
  kUnsalvageable,
  kSalvaged,
  kDiscarded,  ///< `walctl repair --discard-lost` has run
  kBestSurvivor,
};

struct Situation {
  enum class Database : std::uint8_t { kMissing, kCorrupt, kBehindWal, kCurrent };
  /// What a replay of the WAL on an empty database yields, compared with the present database.
  enum class Replay : std::uint8_t { kIncomplete, kMayKeepLess, kKeepsMore };

  Finding finding = Finding::kNothing;
  KnownMembers members{};
  Database database = Database::kMissing;
  Replay replay = Replay::kIncomplete;
  bool has_wal = false;
  bool recovers_from_peers = false;  ///< a Truss member would
  bool rolls_back = false;  ///< a Truss member would start on the previous database transaction
  bool ran_truss = false;
  /// A crash before the first commit on a restored database looks like a replaced database.
  bool may_be_newly_restored = false;
  bool was_forced = false;    ///< the WAL records a --force-new-cluster
  bool only_refused = false;  ///< no file shows damage, but a Truss member would not start
  raft::Index applied{};      ///< by a usable transaction of the database
  raft::Index first_lost{};   ///< set if giving up this entry and all later ones keeps the most

  std::string dir{};      ///< the operator's path
  std::string wal_dir{};  ///< the operator's `--wal-dir`
  std::string db{};
  std::string file{};    ///< what the finding is about, or the result of the salvage
  std::string aside{};   ///< an unused name for `file`
  std::string retire{};  ///< the command that moves all files of the member aside
  std::string salvaged{};
  std::string restored{};
  std::string unpack{};  ///< the command for a database that is another kind of file
};

struct Advice {
  /// Returns the notes and the `next:` line, each after a line break, to append to a message.
  std::string text() const;
  /// The same, with each line break at the end of its line.
  std::string lines() const { return (text() + "\n").substr(1); }

  std::vector<std::string> notes{};
  /// A shell command that is safe to run whatever the other members do. If it is empty, the notes
  /// say how to start the member, or what the operator must decide.
  std::string next{};
};

/// Returns the way to a serving member that keeps the most data. Does no I/O. `next` creates a new
/// cluster only from a member without peers, and keeps that member's name and peer URLs.
Advice advise(const Situation& situation);

}  // namespace truss::waltool
