#include "truss/recovery/table.h"

#include <algorithm>
#include <array>

namespace truss::recovery {
namespace rows {
namespace {

using enum Action;
using Marker = TableInputs::Marker;
using Opening = TableInputs::Opening;
using Wal = TableInputs::Wal;

/// Whether the member may start without its lost entries.
bool gives_up(const TableInputs& f) { return f.is_copy || f.force_new_cluster; }
bool may_repair_database(const TableInputs& f) { return f.corrupt_database && f.auto_repair; }

// The first row that applies is chosen, so each condition omits the cases of the rows above it. A
// WAL is rejected only after the database has been repaired, which may cover its lost entries. A
// row holds its ID, its name, the condition and the response as documentation, the action, and the
// condition as code.
constexpr auto kTable = std::to_array<Row>({
    {Case::kInUse, "in-use", "Another process has locked the database or the WAL.", "Exits.",
     kRefuse, [](const TableInputs& f) { return f.in_use; }},
    {Case::kInterruptedRepair, "interrupted-repair",
     "A crash interrupted the replacement of the WAL.", "Sets the old segments aside.",
     kFinishRewrite, [](const TableInputs& f) { return f.rewrite_interrupted; }},

    {Case::kWiped, "wiped",
     "Usable. `member/lost-data` is empty: the member bootstrapped again after losing its "
     "directory.",
     "Exits, unless `--force-new-cluster` is set. Use `--rejoin`.", kRefuse,
     [](const TableInputs& f) {
       return is_usable(f) && f.marker == Marker::kWiped && !f.force_new_cluster;
     }},
    {Case::kCatchingUp, "catching-up", "Usable. `member/lost-data` records an earlier loss.",
     "Starts, and serves once it has caught up.", kStart,
     [](const TableInputs& f) { return is_usable(f) && f.marker == Marker::kBehind; }},
    {Case::kCopy, "copy", "Usable, but a copy of the only member lacks its last synced entries.",
     "Starts without them, and warns.", kStart,
     [](const TableInputs& f) { return is_usable(f) && f.wal != Wal::kNeedsNoRepair; }},
    {Case::kStaleSyncRecord, "stale-sync-record",
     "Usable, but `wal/last-sync` is ahead of the WAL, and etcd has run since, or the member has "
     "no peers and etcd wrote the database last.",
     "Removes `wal/last-sync`, warns and starts.", kStart,
     [](const TableInputs& f) { return is_usable(f) && f.record_is_ahead; }},
    {Case::kReceivedDatabase, "received-database",
     "Usable with a leader's snapshot that was not installed yet.", "Installs it and starts.",
     kStart,
     [](const TableInputs& f) { return is_usable(f) && f.opening == Opening::kReceivedDatabase; }},
    {Case::kCorruptTransaction, "corrupt-transaction",
     "Usable with the previous database transaction. The last one is corrupt.",
     "Rolls back, replays the WAL and starts.", kStart,
     [](const TableInputs& f) {
       return is_usable(f) && f.opening == Opening::kPreviousTransaction;
     }},
    {Case::kNoDatabase, "no-database",
     "The database is missing. The WAL is intact and records no snapshot.",
     "Replays the WAL and starts.", kStart,
     [](const TableInputs& f) { return is_usable(f) && f.opening == Opening::kWithoutDatabase; }},
    {Case::kIntact, "intact", "Usable.", "Discards any torn write, and starts.", kStart, is_usable},

    {Case::kForeignDatabase, "foreign-database",
     "The database comes from a restore, or from another cluster than the intact WAL, or it has "
     "keys but no consistent index.",
     "Exits. Correct `--wal-dir`, put the original back, or move the database aside.", kRefuse,
     [](const TableInputs& f) { return f.foreign_database; }},
    {Case::kRolledBack, "rolled-back",
     "The files are a backup that etcd wrote, `wal/last-sync` is ahead of them, and all other "
     "voters lack the later entries too.",
     "Continues as for `stale-sync-record`.", kAcceptRollback,
     [](const TableInputs& f) { return f.restored_backup && f.wal == Wal::kNoCopy; }},
    {Case::kRepairLimit, "repair-limit",
     "A repair is needed, and there were 10 in the last 24 hours.",
     "Exits. Replace the disk, or remove `member/quarantine`.", kRefuse,
     [](const TableInputs& f) {
       return f.repairs_used_up && (can_rewrite(f) || may_repair_database(f));
     }},
    {Case::kRepairOff, "repair-off", "A repair is needed, and `--auto-repair=false` is set.",
     "Exits. `--force-new-cluster` and a copy still allow a new WAL.", kRefuse,
     [](const TableInputs& f) {
       return !f.auto_repair && (f.wal == Wal::kNeedsNoRepair ? f.corrupt_database : !gives_up(f));
     }},

    {Case::kCoveredWal, "covered-wal",
     "The WAL or its `.snap` files are corrupt. The database is intact, and covers every "
     "unreadable entry.",
     "Writes a new WAL. Nothing is lost.", kRewriteWal,
     [](const TableInputs& f) { return can_rewrite(f) && f.wal == Wal::kCovered; }},
    {Case::kAbandonedEntries, "abandoned-entries",
     "Entries are lost, and the database is intact. `--force-new-cluster` is set, or a copy of the "
     "only member has a database that is ahead of its WAL.",
     "Writes a new WAL without the lost entries and all later ones.", kRewriteWal,
     [](const TableInputs& f) { return can_rewrite(f) && gives_up(f); }},
    {Case::kLostEntries, "lost-entries",
     "Entries are lost, the database is intact, and the member has peers.",
     "Asks whether a peer has them. If so, or if a voter does not respond, it writes "
     "`member/lost-data` and a new WAL.",
     kRewriteWal, can_rewrite},
    {Case::kCorruptDatabase, "corrupt-database",
     "The database is corrupt, missing or too old for the WAL, and the member's ID is known.",
     "[Repairs the database](#repair-of-the-database), or exits if no good copy exists.",
     kRepairDatabase, may_repair_database},

    {Case::kNoCopy, "no-copy", "Entries are lost, and no other member has them.",
     "Exits. Restore a backup, or use `--force-new-cluster`.", kRefuse,
     [](const TableInputs& f) { return f.wal == Wal::kNoCopy; }},
    {Case::kUnrepairableWal, "unrepairable-wal",
     "The WAL is corrupt, and the member's ID, its member list or the term of the last applied "
     "entry is lost.",
     "Exits. Use `--rejoin`, or restore a backup.", kRefuse,
     [](const TableInputs& f) { return f.wal != Wal::kNeedsNoRepair; }},
    {Case::kUnusable, "unusable",
     "Anything else, such as an unmounted WAL volume, missing permissions or data from a newer "
     "release.",
     "Exits, and names the cause.", kRefuse, [](const TableInputs&) { return true; }},
});

}  // namespace
}  // namespace rows

bool is_usable(const TableInputs& inputs) {
  return inputs.opening != TableInputs::Opening::kFails &&
         (inputs.wal == TableInputs::Wal::kNeedsNoRepair || inputs.is_copy);
}

bool can_rewrite(const TableInputs& inputs) {
  return (inputs.wal == TableInputs::Wal::kCovered ||
          inputs.wal == TableInputs::Wal::kLostEntries) &&
         (inputs.auto_repair || rows::gives_up(inputs));
}

std::span<const Row> recovery_table() { return rows::kTable; }

const Row& decide_recovery(const TableInputs& inputs) {
  return *std::ranges::find_if(rows::kTable, [&](const Row& row) { return row.applies(inputs); });
}

}  // namespace truss::recovery
