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

bool may_repair_database(const TableInputs& f) { return f.corrupt_database && f.auto_repair; }

// The first row that applies is chosen, so each condition omits the cases of the rows above it. A
// WAL is rejected only after the database has been repaired, which may cover its lost entries. A
// row holds its ID, its name, the condition and the response as documentation, the action, and the
// condition as code.
constexpr auto kTable = std::to_array<Row>({
    {Case::kInUse, "in-use", "Another process has locked the database or the WAL.", "Exits.",
     kRefuse, [](const TableInputs& f) { return f.in_use; }},
    {Case::kLostCommit, "lost-commit",
     "`member/lost-commit` shows that the cluster has lost writes that this member had committed.",
     "Exits without any repair, unless `--force-new-cluster` is set. [Compare both "
     "sides](../guides/lost-writes.md).",
     kRefuse, [](const TableInputs& f) { return f.lost_commit && !f.force_new_cluster; }},
    {Case::kInterruptedRepair, "interrupted-repair",
     "A crash interrupted the replacement of the WAL.",
     "Finishes the replacement by moving the old segments aside.", kFinishRewrite,
     [](const TableInputs& f) { return f.rewrite_interrupted; }},

    {Case::kWiped, "wiped",
     "Usable, but an empty `member/lost-data` shows that the member lost its directory and "
     "bootstrapped again.",
     "Exits, unless `--force-new-cluster` is set. Restart it with `--rejoin`.", kRefuse,
     [](const TableInputs& f) {
       return is_usable(f) && f.marker == Marker::kWiped && !f.force_new_cluster;
     }},
    {Case::kCatchingUp, "catching-up", "Usable. `member/lost-data` records an earlier loss.",
     "Starts, and serves once it has caught up.", kStart,
     [](const TableInputs& f) { return is_usable(f) && f.marker == Marker::kBehind; }},
    {Case::kStaleSyncRecord, "stale-sync-record",
     "Usable, but `wal/last-sync` is ahead of the WAL. Either etcd has run since that file was "
     "written, or the member has no peers and etcd wrote the database last.",
     "Removes `wal/last-sync`, warns and starts.", kStart,
     [](const TableInputs& f) { return is_usable(f) && f.record_is_ahead; }},
    {Case::kReceivedDatabase, "received-database",
     "Usable with a leader's snapshot that was not installed yet.",
     "Installs the snapshot and starts.", kStart,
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
     "The database does not belong to the intact WAL: it was restored, comes from another cluster, "
     "or has keys but no consistent index.",
     "Exits. Correct `--wal-dir`, put the original database back, or move the database aside.",
     kRefuse, [](const TableInputs& f) { return f.foreign_database; }},
    {Case::kRolledBack, "rolled-back",
     "The files are a backup that etcd wrote, and `wal/last-sync` records later entries. All other "
     "voters lack those entries too.",
     "Continues as for `stale-sync-record`.", kAcceptRollback,
     [](const TableInputs& f) { return f.restored_backup && f.wal == Wal::kNoCopy; }},
    {Case::kRepairLimit, "repair-limit",
     "A repair is needed, and the member has made 10 repairs in the last 24 hours.",
     "Exits. Replace the disk, or remove `member/quarantine`.", kRefuse,
     [](const TableInputs& f) {
       return f.repairs_used_up && (can_rewrite(f) || may_repair_database(f));
     }},
    {Case::kRepairOff, "repair-off", "A repair is needed, and `--auto-repair=false` is set.",
     "Exits. With `--force-new-cluster`, the member may still write a new WAL.", kRefuse,
     [](const TableInputs& f) {
       return !f.auto_repair &&
              (f.wal == Wal::kNeedsNoRepair ? f.corrupt_database : !f.force_new_cluster);
     }},

    {Case::kCoveredWal, "covered-wal",
     "The WAL or its `.snap` files are corrupt. The database is intact, and covers every "
     "unreadable entry.",
     "Writes a new WAL. Nothing is lost.", kRewriteWal,
     [](const TableInputs& f) { return can_rewrite(f) && f.wal == Wal::kCovered; }},
    {Case::kAbandonedEntries, "abandoned-entries",
     "Entries are lost, the database is intact, and `--force-new-cluster` is set.",
     "Writes a new WAL without the lost entries and all later ones.", kRewriteWal,
     [](const TableInputs& f) { return can_rewrite(f) && f.force_new_cluster; }},
    {Case::kLostEntries, "lost-entries",
     "Entries are lost, the database is intact, and the member has peers.",
     "Asks whether the peers have the entries. If a peer has them or a voter does not respond, the "
     "member writes `member/lost-data` and a new WAL.",
     kRewriteWal, can_rewrite},
    {Case::kCorruptDatabase, "corrupt-database",
     "The database is corrupt, missing or too old for the WAL, and the member's ID is known.",
     "[Repairs the database](#repair-of-the-database), or exits if no good copy exists.",
     kRepairDatabase, may_repair_database},

    {Case::kNoCopy, "no-copy",
     "Entries are lost, and no other member has them, as in a copy of a running sole voter.",
     "Exits. Restore a backup, or use `--force-new-cluster`.", kRefuse,
     [](const TableInputs& f) { return f.wal == Wal::kNoCopy; }},
    {Case::kUnrepairableWal, "unrepairable-wal",
     "The WAL is corrupt, and one of these is lost: the member's ID, the member list, or the term "
     "of the last applied entry.",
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
         inputs.wal == TableInputs::Wal::kNeedsNoRepair;
}

bool can_rewrite(const TableInputs& inputs) {
  return (inputs.wal == TableInputs::Wal::kCovered ||
          inputs.wal == TableInputs::Wal::kLostEntries) &&
         (inputs.auto_repair || inputs.force_new_cluster);
}

std::span<const Row> recovery_table() { return rows::kTable; }

const Row& decide_recovery(const TableInputs& inputs) {
  return *std::ranges::find_if(rows::kTable, [&](const Row& row) { return row.applies(inputs); });
}

}  // namespace truss::recovery
