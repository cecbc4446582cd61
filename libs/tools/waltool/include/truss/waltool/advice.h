#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/file_system.h"
#include "truss/waltool/known_members.h"

/// What `walctl`, `boltctl` and `snapctl` advise for damaged data.
namespace truss::waltool {

struct Judgement;

/// What a command has found or done.
enum class Finding : std::uint8_t {
  kNothing,
  kUnjudged,      ///< a member's files may need a repair, which only `walctl fsck` can determine
  kRepairable,    ///< walctl can repair the files without losing data
  kLacksEntries,  ///< a Truss member may lack acknowledged entries, and fetches them when it starts
  kWalOnly,       ///< only a WAL was named, and the verdict depends on the database
  kCompressedWal,
  kWrongWalDir,  ///< `--wal-dir` does not fit the database, and the data directory has a WAL too
  kForeignSnapFile,
  kForeignDatabase,
  kLoss,  ///< the member's own files are not enough for a repair
  kMissingWal,
  kDamagedReplica,   ///< Replica::open() rejects the directory, and walctl cannot repair it
  kCorruptFile,      ///< a database or a snapshot that belongs to no member
  kCorruptFreelist,  ///< like kCorruptFile, but only the freelist is corrupt
  kCorruptPipe,      ///< like kCorruptFile, but the input is a pipe and cannot be read again
  kUnsalvageable,
  kSalvaged,
  kDiscarded,       ///< `walctl repair --discard-lost` has run
  kResetRequested,  ///< `walctl reset-members` was run without a list of members
  kBestSurvivor,    ///< the member has the most data among those that were compared
};

/// The input of advise(). It includes the paths for the suggested commands.
struct Situation {
  enum class Database : std::uint8_t { kMissing, kCorrupt, kBehindWal, kCurrent };
  /// What a replay of the WAL on an empty database yields, compared with the present database.
  enum class Replay : std::uint8_t { kIncomplete, kMayKeepLess, kKeepsMore };

  Finding finding = Finding::kNothing;
  KnownMembers members{};
  Database database = Database::kMissing;
  Replay replay = Replay::kIncomplete;
  bool has_wal = false;
  /// a Truss member would recover from the other members at startup
  bool recovers_from_peers = false;
  bool rolls_back = false;  ///< a Truss member would start on the previous database transaction
  bool ran_truss = false;   ///< the files show that a Truss member has used the directory
  /// A crash before the first commit on a restored database looks like a replaced database.
  bool may_be_newly_restored = false;
  bool was_forced = false;    ///< the WAL records a --force-new-cluster
  bool only_refused = false;  ///< no file shows damage, but a Truss member would not start
  raft::Index applied{};  ///< the last entry that a usable transaction of the database has applied
  raft::Index first_lost{};  ///< the first entry that a forced start would give up, or 0
  /// If set, a backup that includes this entry can replace the database without a loss.
  std::optional<raft::Index> oldest_backup{};
  bool saw_only_wal = false;       ///< the operator has named a WAL without its data directory
  bool holds_lost_writes = false;  ///< see Evidence::holds_lost_writes()
  bool repair_hides_loss = false;  ///< see EndLoss::kUnrecorded
  bool lacks_space = false;        ///< a volume of the member is too full for etcd

  std::string dir{};      ///< the operator's path
  std::string wal_dir{};  ///< the operator's `--wal-dir`
  std::string db{};
  std::string file{};      ///< what the finding is about, or the result of the salvage
  std::string aside{};     ///< an unused name for `file`
  std::string retire{};    ///< the command that moves all files of the member aside
  std::string salvaged{};  ///< an unused path for the output of `boltctl salvage`
  std::string restored{};  ///< an unused path for the data directory that `snapctl restore` creates
  std::string unpack{};    ///< the command for a database that is another kind of file
};

struct Advice {
  /// Appends the notes to the message of `error`, and suggests `next` unless it has a suggestion.
  void add_to(Error& error) const;
  /// Returns the notes and the `next:` line, each after a line break, for output.
  std::string text() const;
  /// Returns the same lines as text(), but with a line break after each line instead of before it.
  std::string lines() const { return (text() + "\n").substr(1); }

  std::vector<std::string> notes{};
  /// A shell command that is safe to run whatever the other members do. If it is empty, the notes
  /// say how to start the member, or what the operator must decide.
  std::string next{};
  /// One sentence that names the first thing to do. It is set after every verdict.
  std::string action{};
};

/// Returns the steps that get the member running again with the least data loss. Does no I/O.
/// `next` creates a new cluster only from a member without peers, and keeps its name and peer URLs.
Advice advise(const Situation& situation);

// The following functions collect what advise() needs to know. They take no lock and write nothing.
// A file that they cannot read makes the advice more cautious.

/// The operator's arguments.
struct GivenPaths {
  std::string path;  ///< a data directory, a part of one, or any database file
  std::string wal_dir{};
};

/// Returns the situation after a verdict.
Situation situation_of(FileSystem& fs, const GivenPaths& given, const Evidence& evidence,
                       const Judgement& judgement);

/// Returns the situation after another finding, and reads the membership if that matters. A corrupt
/// file that is a member's database becomes Finding::kUnjudged.
/// \param salvaged  the result of a salvage, which may have the only readable list of members
Situation situation_of(FileSystem& fs, const GivenPaths& given, Finding finding,
                       const std::string& salvaged = "");

inline Advice advice_for_corrupt_file(FileSystem& fs, const std::string& path) {
  return advise(situation_of(fs, {path}, Finding::kCorruptFile));
}

}  // namespace truss::waltool
