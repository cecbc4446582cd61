#include <memory>
#include <ostream>

#include "session.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/next.h"
#include "truss/tool/unfinished.h"
#include "truss/tool/values.h"
#include "truss/waltool/backup_repair.h"
#include "truss/waltool/losses.h"
#include "truss/waltool/member_start.h"
#include "truss/waltool/repair.h"

namespace truss::walctl {
namespace {

struct RepairOptions {
  std::string dir;
  std::string backup;
  std::string v2_phase;
  bool dry_run = false;
  bool discard_lost = false;
};

/// Runs one `walctl repair`, which carries out the repair that `walctl fsck` presents.
struct Repairer {
  using Steps = std::vector<std::string>;
  using Evidence = waltool::Evidence;
  using Judgement = waltool::Judgement;
  using RepairKind = waltool::RepairKind;

  void append(const Steps& more) { steps.insert(steps.end(), more.begin(), more.end()); }

  Result<waltool::Directory> read() {
    return session.read(options.dir, waltool::Depth::kStart, console);
  }

  Result<std::string> discard(const Evidence& evidence, Judgement& judgement) {
    return waltool::plan_discard(session.files, evidence, !options.v2_phase.empty(), judgement);
  }

  /// With --discard-lost, accepts a loss that the repair cannot record, and describes it.
  Result<std::string> accept_end_loss(const Evidence& evidence, Judgement& judgement) {
    if (!options.discard_lost || judgement.repair.end_loss != waltool::EndLoss::kUnrecorded)
      return std::string();
    return discard(evidence, judgement);
  }

  /// Makes the checks that precede any change, so that a dry run makes them too.
  Result<> check(const Evidence& evidence, const Judgement& judgement) {
    const datadir::DataDir& where = evidence.paths;
    const waltool::RepairPlan& plan = judgement.repair;
    if (plan.kind == RepairKind::kNone) return {};
    TRUSS_TRY(session.check_stopped(where));
    if (options.dry_run) TRUSS_TRY(waltool::check_writable({where.wal}, evidence));
    // The member's own repair refuses to delete v2 keys, and a trim keeps them.
    const bool rebuilds = plan.kind == RepairKind::kRebuild || plan.then_repairs_wal;
    if (rebuilds && options.v2_phase.empty())
      TRUSS_TRY(waltool::check_no_v2_keys(session.files, evidence, plan.base.index));
    return waltool::check_repair(evidence, judgement);
  }

  Result<> apply(const Evidence& evidence, const Judgement& judgement) {
    const auto done = waltool::repair(session.services(), evidence, judgement,
                                      {discards, !options.v2_phase.empty()});
    if (!done) return Unexpected(session.with_holder(done.error(), evidence.paths));
    append(*done);
    return {};
  }

  /// A rollback, or the member's repair, can leave a directory that only Truss opens. The files are
  /// then judged and repaired once more.
  Result<> carry_out(const Evidence& evidence, const Judgement& judgement) {
    const tool::InterruptGuard guard;
    TRUSS_TRY(apply(evidence, judgement));
    if (judgement.repair.kind != RepairKind::kRecover && !judgement.repair.then_repairs_wal)
      return {};
    TRUSS_ASSIGN(auto now, read());
    TRUSS_ASSIGN(const Evidence repaired, now.evidence_for_edit());
    Judgement rest = waltool::judge(repaired);
    TRUSS_ASSIGN(const std::string loss, discards ? discard(repaired, rest) : std::string());
    if (!loss.empty()) warn(console, {loss});
    TRUSS_TRY(check(repaired, rest));
    return rest.repair.kind == RepairKind::kNone ? Result<>() : apply(repaired, rest);
  }

  void print(waltool::Verdict verdict, bool done, const waltool::Advice& advice) {
    append(advice.notes);
    tool::Record out;
    out.also("verdict", waltool::verdict_name(verdict)).line(waltool::verdict_name(verdict));
    out.also("done", done).lines("steps", steps, step_style()).next(advice.next);
    console.out << out.render(session.format());
  }

  /// Prints the result of a repair. After a loss, it advises how to avoid the reuse of revisions.
  int report(waltool::Verdict verdict) {
    print(verdict, true,
          discards ? session.advise(options.dir, waltool::Finding::kDiscarded) : waltool::Advice());
    return tool::kFine;
  }

  /// Installs the backup as the database. The usual repair then makes the WAL start early enough.
  Result<int> from_backup(const Evidence& damaged) {
    const datadir::DataDir& where = damaged.paths;
    TRUSS_TRY(session.check_stopped(where));
    TRUSS_ASSIGN(auto plan, waltool::plan_backup_repair(session.files, damaged,
                                                        waltool::judge(damaged), options.backup));
    TRUSS_ASSIGN(Steps losses, waltool::check_backup_losses(plan, options.discard_lost));
    TRUSS_ASSIGN(const std::string end, accept_end_loss(plan.evidence, plan.judgement));
    if (!end.empty()) losses.push_back(end);
    TRUSS_TRY(check(plan.evidence, plan.judgement));
    if (options.dry_run) TRUSS_TRY(waltool::check_writable({where.wal, where.snap}, damaged));
    warn(console, losses);
    warn(console, plan.warnings);
    if (!damaged.faults.empty()) warn(console, plan.judgement.cannot_exclude);
    steps = {waltool::backup_step(plan)};
    if (options.dry_run) {
      if (plan.judgement.repair.kind != RepairKind::kNone)
        append(waltool::repair_steps(plan.evidence, plan.judgement));
      print(plan.judgement.verdict, false, {});
      return tool::kFine;
    }
    const auto kept = waltool::install_backup(session.services(), plan);
    if (!kept) return Unexpected(session.with_holder(kept.error(), where));
    if (!kept->empty()) steps.push_back("kept: " + *kept);
    TRUSS_ASSIGN(const auto now, read());
    Evidence evidence = now.evidence();
    if (plan.discards_end) evidence.member.reset();
    Judgement judgement = waltool::judge(evidence);
    TRUSS_TRY(accept_end_loss(evidence, judgement));
    if (judgement.repair.kind != RepairKind::kNone) TRUSS_TRY(carry_out(evidence, judgement));
    discards = !losses.empty();
    return report(plan.judgement.verdict);
  }

  /// Prints the steps of a dry run, or why there is no repair.
  int preview(const Evidence& evidence, Judgement judgement) {
    const bool refused = judgement.repair.kind == RepairKind::kRefused;
    steps = waltool::repair_steps(evidence, judgement);
    waltool::Advice advice = session.advise(options.dir, evidence, judgement);
    if (const std::string loss = discard(evidence, judgement).value_or(""); !loss.empty())
      steps.push_back("a repair is possible with a loss: " + loss);
    if (discards && !advice.next.empty()) advice.next += " --discard-lost";
    if (!refused && !advice.next.empty() && !options.v2_phase.empty())
      advice.next += " --v2-deprecation=" + options.v2_phase;
    print(judgement.verdict, false, advice);
    return refused ? tool::kRefused : tool::kFine;
  }

  Result<int> run() {
    // The advice for a missing WAL would replace a directory that holds lost writes.
    if (!session.locate(options.dir)) {
      const auto rest = waltool::Directory(session.files, datadir::find(session.files, options.dir))
                            .read(waltool::Depth::kSnapDir);
      if (rest) TRUSS_TRY(waltool::check_no_lost_commit(*rest));
    }
    TRUSS_ASSIGN(const auto directory, read());

    const Evidence& evidence = directory.evidence();
    TRUSS_TRY(waltool::check_no_lost_commit(evidence));
    if (!options.backup.empty()) return from_backup(evidence);
    Judgement judgement = waltool::judge(evidence);
    TRUSS_ASSIGN(const std::string loss,
                 options.discard_lost ? discard(evidence, judgement) : std::string());
    discards = !loss.empty();
    const bool refused = judgement.repair.kind == RepairKind::kRefused;
    if (!refused) TRUSS_TRY(check(evidence, judgement));
    if (discards) warn(console, {loss});
    // The repaired or restored files no longer show what was in doubt.
    if (!evidence.faults.empty()) warn(console, judgement.cannot_exclude);
    if (judgement.verdict != waltool::Verdict::kClean && !evidence.examination.unchecked.empty())
      warn(console, {evidence.examination.unchecked});
    warn(console, tool::each(evidence.full_volumes, &waltool::FullVolume::text));
    if (options.dry_run || refused) return preview(evidence, judgement);
    TRUSS_TRY(carry_out(evidence, judgement));
    if (evidence.is_wal_only())
      warn(console, session.advise(options.dir, evidence, judgement).notes);
    return report(judgement.verdict);
  }

  Session& session;
  const RepairOptions& options;
  tool::Console& console;
  Steps steps{};
  bool discards = false;  ///< the repair gives up entries or records
};

}  // namespace

void add_repair(tool::Command& root, Session& session) {
  auto options = std::make_shared<RepairOptions>();
  tool::Command& command =
      root.command("repair", "repair a data directory, if the repair loses no committed data");
  command
      .describe(
          "Stop the member first. If only the end of the WAL is corrupt, repair copies the last "
          "segment and then truncates it. If the corruption is earlier in the WAL, or etcd cannot "
          "start on the .snap files or the database, repair replaces the WAL with a new one built "
          "from the valid entries. If the WAL and the database are both corrupt, it combines their "
          "intact "
          "parts as a Truss member does. The command also corrects a wrong member list in the "
          "database. "
          "Every replaced file is kept, with .broken added to its name. If the fsck verdict is "
          "LOST or UNKNOWN, repair changes nothing unless --backup or --discard-lost applies.")
      .argument("DIR", "data directory of a stopped member", &options->dir, tool::Hint::kFolder)
      .flag("-n,--dry-run", "print the repair steps without changing any file", &options->dry_run)
      .option("--backup", "FILE",
              "replace a lost or corrupt database with this snapshot, and keep the later writes "
              "from the WAL; a snapshot that does not continue into the WAL is rejected",
              &options->backup, tool::Hint::kFile)
      .flag("--discard-lost",
            "give up the first lost WAL entry and all later ones (on a member with peers, only a "
            "corrupt or missing end of the WAL), or with --backup, the records that an incomplete "
            "salvage lacks; this loses acknowledged writes",
            &options->discard_lost);
  add_v2_option(command, &options->v2_phase);
  command.example("Preview the repair:", "walctl repair --dry-run /var/lib/etcd/default")
      .example("Recover a lost database from a backup and the WAL:",
               "walctl repair --backup backup.db /var/lib/etcd/default")
      .run([&session, options](tool::Console& console) {
        return session.run(console, [&] { return Repairer{session, *options, console}.run(); });
      });
}

}  // namespace truss::walctl
