#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/raft/snapshot_mark.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/known_members.h"

/// The verdict on a member's files: log, `.snap` files and db together, as etcd opens them. Pure:
/// the same evidence gives the same verdict.
namespace truss::waltool {

enum class Verdict : std::uint8_t {
  kClean,     ///< no damage, nothing missing, and etcd starts on it
  kSafeTrim,  ///< damaged or not to be started on; repair loses nothing committed or synced
  kCovered,   ///< committed entries are missing from the log, and the db has them already
  kLost,      ///< committed or synced entries are gone
  kUnknown,   ///< the evidence does not decide
};
/// `CLEAN`, `SAFE-TRIM`, `COVERED`, `LOST`, `UNKNOWN`.
std::string verdict_name(Verdict verdict);
/// 0, 10, 11, 12, 13.
int verdict_exit_code(Verdict verdict);

/// What repair() has to do.
enum class RepairKind : std::uint8_t {
  kNone,     ///< nothing
  kTrim,     ///< cut the last segment at `trim_offset`
  kRebuild,  ///< write a new log from `base` on, of the entries up to `last`
  kAdopt,    ///< make the db that came with the snapshot `base` the member's own
  kGoBack,   ///< take the root of the db that was before the newest
  kRefused,  ///< not without losing what was committed
  kMembers,  ///< only correct the members that the db lists
  kRecover,  ///< run the recovery procedure of the member
};
/// What a repair does about possibly acknowledged entries whose loss its result no longer shows.
enum class EndLoss : std::uint8_t {
  kNone,        ///< there are none, a file already records their loss, or the operator accepts it
  kRecorded,    ///< it writes `member/lost-data`, as the member's own repair would
  kUnrecorded,  ///< etcd or a sole voter would never remove that file, so it refuses
};
struct RepairPlan {
  RepairKind kind = RepairKind::kNone;
  std::uint64_t trim_offset = 0;
  raft::SnapshotMark base{};           ///< the snapshot that the new log begins with
  bool new_snapshot = false;           ///< no .snap is there for it: it is made from the db
  raft::Index last{};                  ///< last entry kept
  raft::HardState state{};             ///< the hard state of the new log
  std::vector<IndexRange> given_up{};  ///< readable entries beyond what is kept, never committed
  std::vector<std::string> aside{};    ///< useless files of the snap folder: `.snap` files, the db
  MemberDrift members{};               ///< corrected with any kind of repair
  EndLoss end_loss = EndLoss::kNone;
  bool then_repairs_wal = false;  ///< after kGoBack, the files must be judged and repaired again
};

struct Judgement {
  /// Whether a start needs entries that no file has.
  bool lacks_entries() const { return !lost.empty() || !purged.empty(); }

  Verdict verdict{};
  raft::Index committed;     ///< highest index proved committed
  std::string committed_by;  ///< what proves it: `hard state`, `db`, `snapshot record`, `.snap`
  raft::Index needed;        ///< highest index proved committed or synced
  /// Committed or synced entries that no file has any more, ascending.
  std::vector<IndexRange> lost;
  /// Entries that a snapshot has replaced in the normal course, ascending. They are not lost, but
  /// they are listed only if the files that should have their effects are missing or unusable.
  std::vector<IndexRange> purged{};
  /// Those that the log lacks and the db has.
  std::vector<IndexRange> covered;
  std::string refusal;                      ///< why etcd won't start (refusal_of()), or empty
  std::vector<std::string> why;             ///< reasons, one line each
  std::vector<std::string> cannot_exclude;  ///< what may have been, though nothing shows it
  std::string before_3_7;                   ///< of the files as they are after the repair (start.h)
  RepairPlan repair;
  /// What the db has applied last, if the term of that entry can be told.
  std::optional<raft::SnapshotMark> applied;
  std::vector<Mismatch> mismatches{};  ///< files of another history: the verdict is UNKNOWN then
  MemberIds former_members{};  ///< the database lists them, but they belong to an earlier cluster
};

Judgement judge(const Evidence& evidence);

/// Whether the member refuses to start, may have lost acknowledged entries at the end of its WAL,
/// and has no peer to fetch them from.
bool is_alone_with_corrupt_end(const Evidence& e, const Judgement& judgement);

}  // namespace truss::waltool
