#pragma once

#include <cstdint>
#include <span>
#include <string>

/// The recovery table, which chooses what a member does with an existing data directory. Nothing
/// here does I/O. Thread: any.
namespace truss::recovery {

/// Everything on which the choice depends.
struct TableInputs {
  /// How the files can be opened as they are.
  enum class Opening : std::uint8_t {
    kFails,
    kReceivedDatabase,
    kPreviousTransaction,
    kWithoutDatabase,
    kOrdinary,
  };
  /// What a new WAL would achieve.
  enum class Wal : std::uint8_t {
    kNeedsNoRepair,
    kCovered,      ///< it would lack nothing
    kLostEntries,  ///< it would lack entries, which peers may have or which are given up
    kNoCopy,       ///< it would lack entries that no other member has
    kUnrepairable,
  };
  /// The contents of `member/lost-data`.
  enum class Marker : std::uint8_t { kNone, kWiped, kBehind };

  Opening opening = Opening::kOrdinary;
  Wal wal = Wal::kNeedsNoRepair;
  Marker marker = Marker::kNone;
  bool in_use = false;
  bool rewrite_interrupted = false;
  bool record_is_ahead = false;   ///< a stale sync record describes entries that the WAL lacks
  bool restored_backup = false;   ///< the files may be a backup from before Truss replaced etcd
  bool foreign_database = false;  ///< the database has not resulted from this WAL
  bool corrupt_database = false;  ///< or missing, or too old for the WAL
  bool repairs_used_up = false;
  bool auto_repair = true;
  bool force_new_cluster = false;
  bool lost_commit = false;  ///< `member/lost-commit` describes these files
};

/// The rows of the table, in its order.
enum class Case : std::uint8_t {
  kInUse,
  kLostCommit,
  kInterruptedRepair,
  kWiped,
  kCatchingUp,
  kStaleSyncRecord,
  kReceivedDatabase,
  kCorruptTransaction,
  kNoDatabase,
  kIntact,
  kForeignDatabase,
  kRolledBack,
  kRepairLimit,
  kRepairOff,
  kCoveredWal,
  kAbandonedEntries,
  kLostEntries,
  kCorruptDatabase,
  kNoCopy,
  kUnrepairableWal,
  kUnusable,
};

enum class Action : std::uint8_t {
  kStart,
  kRefuse,
  // After each of these actions, the table is consulted again.
  kFinishRewrite,
  kRewriteWal,
  kRepairDatabase,
  kAcceptRollback,
};

struct Row {
  Case id;
  const char* name;
  const char* condition;
  const char* response;
  Action action;
  bool (*applies)(const TableInputs& inputs);
};

std::span<const Row> recovery_table();
inline const char* name_of(Case id) { return recovery_table()[static_cast<std::size_t>(id)].name; }

/// Returns the first row that applies.
const Row& decide_recovery(const TableInputs& inputs);

/// Whether the member can use the files without a repair.
bool is_usable(const TableInputs& inputs);
/// Whether a new WAL is needed, allowed and possible.
bool can_rewrite(const TableInputs& inputs);

}  // namespace truss::recovery
