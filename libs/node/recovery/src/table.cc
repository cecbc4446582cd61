#include "truss/recovery/table.h"

#include <algorithm>
#include <array>

#include "truss/cluster/revision_bump.h"
#include "truss/recovery/forecast.h"
#include "truss/recovery/lost_data.h"

namespace truss::recovery {
namespace recovery_rows {
namespace {

using enum RecoveryCase::Action;
using Obstacle = WalRepair::Obstacle;
using Facts = const DirectoryFacts&;
using Flags = const Settings&;

bool may_rewrite(Facts f, Flags flags) {
  return f.wal_repair && (flags.auto_repair || f.wal_repair->gives_up());
}
bool can_rewrite(Facts f, Flags flags) {
  return may_rewrite(f, flags) && f.wal_repair->obstacle() == Obstacle::kNone;
}
bool may_repair_database(Facts f, Flags flags) { return f.database_fault && flags.auto_repair; }

Error opening_error(Facts f, Flags) { return f.opening.error(); }
Error obstacle_error(Facts f, Flags) { return f.wal_repair->refusal(); }

Error in_use_error(Facts f, Flags flags) {
  if (!f.opening) return f.opening.error();
  return explain_lock(flags.dir().wal, {Code::kUnavailable, ""});
}

Error wiped_error(Facts f, Flags flags) {
  return {Code::kFailedPrecondition,
          lost_data_advice(flags, f.opening->identity.node_id) +
              ". If this directory is meant to replace the whole old cluster, start the member "
              "once with --force-new-cluster " +
              cluster::kRevisionBumpFlags + ", or stop the old members and delete " +
              flags.dir().lost_data()};
}

Error limit_error(Facts f, Flags flags) {
  if (can_rewrite(f, flags)) return f.admitted.error();
  return {Code::kCorruption, f.database_fault->damage.summary + "; " + f.admitted.error().message};
}

Error repair_off_error(Facts f, Flags flags) {
  if (!f.wal_repair) return f.opening.error();
  return f.wal_repair->refusal("--auto-repair is off; turn it on, or run `" + fsck_command(flags) +
                               "`");
}

// The order matters in two places. A WAL is rewritten before the database is repaired only if an
// intact state of the database exists. And the member refuses a WAL only after it has rehearsed the
// repair of the database, because the repaired database may cover the entries that the WAL has
// lost.
constexpr auto kTable = std::to_array<RecoveryCase>({
    {"in-use", "Another process has locked the database or the WAL.", "Exits.", kRefuse,
     [](Facts f, Flags) { return f.in_use; }, in_use_error},
    {"interrupted-repair", "A crash interrupted the replacement of the WAL.",
     "Sets the old segments aside.", kFinishRewrite,
     [](Facts f, Flags) { return f.rewrite_interrupted; }},

    {"wiped",
     "Usable. `member/lost-data` is empty: the member bootstrapped again after losing its "
     "directory.",
     "Exits, unless `--force-new-cluster` is set. Use `--rejoin`.", kRefuse,
     [](Facts f, Flags flags) {
       return f.is_usable() && f.marked_wiped && !flags.force_new_cluster;
     },
     wiped_error},
    {"catching-up", "Usable. `member/lost-data` records an earlier loss.",
     "Starts, and serves once it has caught up.", kStart,
     [](Facts f, Flags) { return f.is_usable() && f.marked_behind; }},
    {"copy", "Usable, but a copy of the only member lacks its last synced entries.",
     "Starts without them, and warns.", kStart,
     [](Facts f, Flags) { return f.is_usable() && f.wal_repair.has_value(); }},
    {"stale-sync-record",
     "Usable, but `wal/last-sync` is ahead of the WAL, and etcd has run since, or the member has "
     "no "
     "peers and etcd wrote the database last.",
     "Removes `wal/last-sync`, warns and starts.", kStart,
     [](Facts f, Flags) { return f.is_usable() && f.record_is_ahead; }},
    {"received-database", "Usable with a leader's snapshot that was not installed yet.",
     "Installs it and starts.", kStart,
     [](Facts f, Flags) { return f.is_usable() && !f.opening->received_db.empty(); }},
    {"corrupt-transaction",
     "Usable with the previous database transaction. The last one is corrupt.",
     "Rolls back, replays the WAL and starts.", kStart,
     [](Facts f, Flags) { return f.is_usable() && f.opening->root && f.opening->root->older; }},
    {"no-database", "The database is missing. The WAL is intact and records no snapshot.",
     "Replays the WAL and starts.", kStart,
     [](Facts f, Flags) { return f.is_usable() && !f.opening->db_exists; }},
    {"intact", "Usable.", "Discards any torn write, and starts.", kStart,
     [](Facts f, Flags) { return f.is_usable(); }},

    {"foreign-database",
     "The database comes from a restore, or from another cluster than the intact WAL, or it has "
     "keys but no consistent index.",
     "Exits. Correct `--wal-dir`, put the original back, or move the database aside.", kRefuse,
     [](Facts f, Flags) { return !f.belongs; }, [](Facts f, Flags) { return f.belongs.error(); }},
    {"rolled-back",
     "The files are a backup that etcd wrote, `wal/last-sync` is ahead of them, and all other "
     "voters "
     "lack the later entries too.",
     "Continues as for `stale-sync-record`.", kAcceptRollback,
     [](Facts f, Flags) {
       return f.restored_backup && f.wal_repair && f.wal_repair->obstacle() == Obstacle::kNoCopy;
     }},
    {"repair-limit", "A repair is needed, and there were 10 in the last 24 hours.",
     "Exits. Replace the disk, or remove `member/quarantine`.", kRefuse,
     [](Facts f, Flags flags) {
       return !f.admitted && (can_rewrite(f, flags) || may_repair_database(f, flags));
     },
     limit_error},
    {"repair-off", "A repair is needed, and `--auto-repair=false` is set.",
     "Exits. `--force-new-cluster` and a copy still allow a new WAL.", kRefuse,
     [](Facts f, Flags flags) {
       return f.wal_repair ? !may_rewrite(f, flags) : f.database_fault && !flags.auto_repair;
     },
     repair_off_error},

    {"covered-wal",
     "The WAL or its `.snap` files are corrupt. The database is intact, and covers every "
     "unreadable "
     "entry.",
     "Writes a new WAL. Nothing is lost.", kRewriteWal,
     [](Facts f, Flags flags) { return can_rewrite(f, flags) && !f.wal_repair->has_lost(); }},
    {"abandoned-entries",
     "Entries are lost, and the database is intact. `--force-new-cluster` is set, or a copy of the "
     "only member has a database that is ahead of its WAL.",
     "Writes a new WAL without the lost entries and all later ones.", kRewriteWal,
     [](Facts f, Flags flags) { return can_rewrite(f, flags) && f.wal_repair->gives_up(); }},
    {"lost-entries", "Entries are lost, the database is intact, and the member has peers.",
     "Asks whether a peer has them. If so, or if a voter does not respond, it writes "
     "`member/lost-data` and a new WAL.",
     kRewriteWal, can_rewrite},
    {"corrupt-database",
     "The database is corrupt, missing or too old for the WAL, and the member's ID is known.",
     "[Repairs the database](#repair-of-the-database), or exits if no good copy exists.",
     kRepairDatabase, may_repair_database},

    {"no-copy", "Entries are lost, and no other member has them.",
     "Exits. Restore a backup, or use `--force-new-cluster`.", kRefuse,
     [](Facts f, Flags) { return f.wal_repair && f.wal_repair->obstacle() == Obstacle::kNoCopy; },
     obstacle_error},
    {"unrepairable-wal",
     "The WAL is corrupt, and the member's ID, its member list or the term of the last applied "
     "entry is lost.",
     "Exits. Use `--rejoin`, or restore a backup.", kRefuse,
     [](Facts f, Flags) { return f.wal_repair.has_value(); }, obstacle_error},
    {"unusable",
     "Anything else, such as an unmounted WAL volume, missing permissions or data from a newer "
     "release.",
     "Exits, and names the cause.", kRefuse, [](Facts, Flags) { return true; }, opening_error},
});

}  // namespace
}  // namespace recovery_rows

std::span<const RecoveryCase> recovery_table() { return recovery_rows::kTable; }

const RecoveryCase& decide_recovery(const DirectoryFacts& facts, const Settings& config) {
  return *std::ranges::find_if(recovery_rows::kTable,
                               [&](const RecoveryCase& row) { return row.applies(facts, config); });
}

std::string recovery_table_markdown() {
  std::string text = "| Case | The directory | What the member does |\n|---|---|---|\n";
  for (const RecoveryCase& row : recovery_table()) {
    text += std::string("| `") + row.name + "` | " + row.condition + " | " + row.response + " |\n";
  }
  return text;
}

}  // namespace truss::recovery
