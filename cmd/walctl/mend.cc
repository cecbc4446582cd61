#include <algorithm>
#include <iterator>
#include <memory>
#include <ostream>
#include <utility>

#include "session.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/next.h"
#include "truss/tool/unfinished.h"
#include "truss/tool/values.h"
#include "truss/waltool/backup_repair.h"
#include "truss/waltool/losses.h"
#include "truss/waltool/member_start.h"
#include "truss/waltool/repair.h"
#include "truss/waltool/torn_write.h"

namespace truss::walctl {
namespace {

struct RepairOptions {
  std::string dir;
  std::string backup;
  std::string v2_phase;
  bool dry_run = false;
  bool discard_lost = false;
};

void print(Session& session, tool::Console& console, waltool::Verdict verdict, bool done,
           const std::vector<std::string>& steps, const std::string& next) {
  if (session.format() != tool::Format::kJson) {
    console.out << waltool::verdict_name(verdict) << "\n";
    print_steps(console, session.format(), steps);
    print_next(console, next);
    return;
  }
  std::string text;
  tool::JsonWriter json(text);
  json.begin_object().field("verdict", waltool::verdict_name(verdict)).field("done", done);
  json.key("steps").begin_array();
  for (const std::string& step : steps) json.value(step);
  json.end_array().field("next", next).end_object();
  console.out << text << "\n";
}

/// Runs the steps of one `walctl repair`.
struct Repairer {
  using Steps = std::vector<std::string>;

  /// Replaces a refusal with a repair that gives up the lost entries. Returns a line that counts
  /// those entries, or an empty string if there is no such repair.
  Result<std::string> plan_discard(const waltool::Evidence& evidence,
                                   waltool::Judgement& judgement) {
    // The member's own repair would leave the records after the cut in the WAL.
    if (waltool::is_cut_without_database(evidence) && evidence.faults.front().resumed) {
      TRUSS_ASSIGN(std::string loss, plan_torn_discard(evidence, judgement));
      if (!loss.empty()) return loss;
    }
    if (!waltool::may_discard_lost(evidence, judgement))
      return plan_torn_discard(evidence, judgement);
    TRUSS_ASSIGN(const auto where, session.locate(options.dir));
    const auto forced = waltool::forecast_member(session.files, session.environment.process, where,
                                                 evidence, {true, !options.v2_phase.empty()});
    if (!forced) return std::string();
    if (forced->outcome == waltool::Outcome::kRefuses)
      return fail(Code::kFailedPrecondition, forced->detail);
    // The refusal names no entry if a salvage keeps more, and the forced start names none if it
    // only cuts off a torn end.
    const raft::Index kept = std::max(evidence.member->last_index, forced->last_index);
    judgement.repair.kind = waltool::RepairKind::kRecover;
    return waltool::describe_discarded(session.files, where, evidence, judgement, kept);
  }

  /// Works like plan_discard(), for a repair that ends the WAL where a member would.
  Result<std::string> plan_torn_discard(const waltool::Evidence& evidence,
                                        waltool::Judgement& judgement) {
    const auto torn = waltool::discard_torn_write(evidence, judgement);
    if (!torn) return std::string();
    TRUSS_ASSIGN(const auto where, session.locate(options.dir));
    const waltool::Judgement refused = std::exchange(judgement, *torn);
    return waltool::describe_discarded(session.files, where, evidence, refused, torn->repair.last);
  }

  /// Returns a line that offers --discard-lost instead of a refusal, if that flag would help.
  Steps offer_discard(const waltool::Evidence& evidence, waltool::Judgement refused) {
    const std::string loss = plan_discard(evidence, refused).value_or("");
    return loss.empty() ? Steps() : Steps{"a repair is possible with a loss: " + loss};
  }

  /// Makes the checks that precede any change, so that a dry run makes them too.
  Result<> check(const datadir::DataDir& where, const waltool::Evidence& evidence,
                 const waltool::Judgement& judgement) {
    const waltool::RepairPlan& plan = judgement.repair;
    if (plan.kind == waltool::RepairKind::kNone) return {};
    TRUSS_TRY(session.check_stopped(where));
    if (options.dry_run) TRUSS_TRY(waltool::check_writable({where.wal}, evidence));
    // The member's own repair refuses to delete v2 keys, and a trim keeps them.
    const bool rebuilds = plan.kind == waltool::RepairKind::kRebuild || plan.then_repairs_wal;
    if (rebuilds && options.v2_phase.empty())
      TRUSS_TRY(waltool::check_no_v2_keys(session.files, where, evidence, plan.base.index));
    return waltool::check_repair(where, evidence, judgement);
  }

  /// Checks the files again, runs any repair that they still need, and appends it to `steps`.
  Result<Steps> finish(Steps steps, bool discards) {
    const auto& env = session.environment;
    TRUSS_ASSIGN(const auto where, session.locate(options.dir));
    TRUSS_ASSIGN(const auto repaired, session.examine_for_edit(options.dir, console));
    auto rest = waltool::judge(repaired);
    if (discards) {
      TRUSS_ASSIGN(const std::string loss, plan_torn_discard(repaired, rest));
      if (!loss.empty()) warn(console, {loss});
    }
    if (rest.repair.kind == waltool::RepairKind::kNone) return steps;
    TRUSS_TRY(check(where, repaired, rest));
    TRUSS_ASSIGN(const auto more,
                 waltool::repair(session.files, env.names, env.process, where, repaired, rest));
    steps.insert(steps.end(), more.begin(), more.end());
    return steps;
  }

  /// The member's repair can leave a directory that only Truss opens, so the usual repair follows.
  Result<Steps> recover(const waltool::Evidence& evidence, const waltool::Judgement& judgement,
                        bool discards) {
    const auto& env = session.environment;
    TRUSS_ASSIGN(const auto where, session.locate(options.dir));
    auto steps = waltool::repair_steps(where, evidence, judgement);
    const tool::InterruptGuard guard;
    TRUSS_ASSIGN(const auto kept, waltool::keep_originals(session.files, env.names, where));
    for (const std::string& path : kept) steps.push_back("kept: " + path);
    TRUSS_TRY(waltool::repair_as_member(session.files, env.names, env.process, where, evidence,
                                        {discards, !options.v2_phase.empty()}));
    return finish(std::move(steps), discards);
  }

  Result<Steps> carry_out(const waltool::Evidence& evidence, const waltool::Judgement& judgement,
                          bool discards) {
    TRUSS_ASSIGN(const auto where, session.locate(options.dir));
    const auto& env = session.environment;
    auto steps =
        judgement.repair.kind == waltool::RepairKind::kRecover
            ? recover(evidence, judgement, discards)
            : waltool::repair(session.files, env.names, env.process, where, evidence, judgement);
    if (steps && judgement.repair.then_repairs_wal) steps = finish(*steps, discards);
    if (!steps) return Unexpected(session.with_holder(steps.error(), where));
    return steps;
  }

  /// Prints the result of a repair. After a loss, it advises how to avoid the reuse of revisions.
  int report(waltool::Verdict verdict, Steps steps, bool discards) {
    const auto [notes, next] =
        discards ? session.advise(options.dir, waltool::Finding::kDiscarded) : waltool::Advice();
    steps.insert(steps.end(), notes.begin(), notes.end());
    print(session, console, verdict, true, steps, next);
    return tool::kFine;
  }

  /// Installs the backup as the database. The usual repair then makes the WAL start early enough.
  Result<int> from_backup(const datadir::DataDir& where, const waltool::Evidence& damaged) {
    const auto& env = session.environment;
    TRUSS_TRY(session.check_stopped(where));
    TRUSS_ASSIGN(const auto plan,
                 waltool::plan_backup_repair(session.files, env.process, where, damaged,
                                             waltool::judge(damaged), options.backup));
    TRUSS_ASSIGN(const Steps losses, waltool::check_backup_losses(plan, options.discard_lost));
    TRUSS_TRY(check(where, plan.evidence, plan.judgement));
    if (options.dry_run) TRUSS_TRY(waltool::check_writable({where.wal, where.snap}, damaged));
    warn(console, losses);
    warn(console, plan.warnings);
    if (!damaged.faults.empty()) warn(console, plan.judgement.cannot_exclude);
    Steps steps = {waltool::backup_step(plan)};
    Steps rest;
    if (options.dry_run) {
      if (plan.judgement.repair.kind != waltool::RepairKind::kNone)
        rest = waltool::repair_steps(plan.dir, plan.evidence, plan.judgement);
      steps.insert(steps.end(), rest.begin(), rest.end());
      print(session, console, plan.judgement.verdict, false, steps, "");
      return tool::kFine;
    }
    const auto kept = waltool::install_backup(session.files, env.names, plan);
    if (!kept) return Unexpected(session.with_holder(kept.error(), where));
    if (!kept->empty()) steps.push_back("kept: " + *kept);
    TRUSS_ASSIGN(auto evidence, session.forecast(options.dir, console));
    if (plan.discards_end) evidence.member.reset();
    const auto judgement = waltool::judge(evidence);
    if (judgement.repair.kind != waltool::RepairKind::kNone) {
      TRUSS_ASSIGN(rest, carry_out(evidence, judgement, false));
    }
    steps.insert(steps.end(), rest.begin(), rest.end());
    return report(plan.judgement.verdict, std::move(steps), !losses.empty());
  }

  Session& session;
  const RepairOptions& options;
  tool::Console& console;
};

/// The advice for a missing WAL would replace a directory that holds lost writes.
Result<datadir::DataDir> locate_for_repair(Session& session, const std::string& dir) {
  auto where = session.locate(dir);
  if (where) return where;
  const auto rest = waltool::gather_without_wal(session.files, datadir::find(session.files, dir));
  if (rest) TRUSS_TRY(waltool::check_no_lost_commit(*rest));
  return where;
}

Result<int> repair(Session& session, const RepairOptions& options, tool::Console& console) {
  TRUSS_ASSIGN(const auto where, locate_for_repair(session, options.dir));
  TRUSS_ASSIGN(const auto evidence, session.forecast(options.dir, console));
  TRUSS_TRY(waltool::check_no_lost_commit(evidence));
  Repairer repairer{session, options, console};
  if (!options.backup.empty()) return repairer.from_backup(where, evidence);
  auto judgement = waltool::judge(evidence);
  std::string loss;
  if (options.discard_lost) {
    TRUSS_ASSIGN(loss, repairer.plan_discard(evidence, judgement));
  }
  const bool discards = !loss.empty();
  const bool refused = judgement.repair.kind == waltool::RepairKind::kRefused;
  if (!refused) TRUSS_TRY(repairer.check(where, evidence, judgement));
  if (discards) warn(console, {loss});
  // The repaired or restored files no longer show what was in doubt.
  if (!evidence.faults.empty()) warn(console, judgement.cannot_exclude);
  if (judgement.verdict != waltool::Verdict::kClean && !evidence.examination.unchecked.empty())
    warn(console, {evidence.examination.unchecked});
  for (const waltool::FullVolume& volume : evidence.full_volumes) warn(console, {volume.text()});
  if (options.dry_run || refused) {
    auto steps = waltool::repair_steps(where, evidence, judgement);
    if (refused)
      std::ranges::copy(repairer.offer_discard(evidence, judgement), std::back_inserter(steps));
    auto [notes, next] = session.advise(options.dir, evidence, judgement);
    steps.insert(steps.end(), notes.begin(), notes.end());
    if (discards) next += " --discard-lost";
    if (!refused && !next.empty() && !options.v2_phase.empty())
      next += " --v2-deprecation=" + options.v2_phase;
    print(session, console, judgement.verdict, false, steps, next);
    return refused ? tool::kRefused : tool::kFine;
  }
  TRUSS_ASSIGN(auto steps, repairer.carry_out(evidence, judgement, discards));
  if (evidence.is_wal_only()) warn(console, session.advise(options.dir, evidence, judgement).notes);
  return repairer.report(judgement.verdict, std::move(steps), discards);
}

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
            "on a member without peers, give up the first lost WAL entry and all later ones, or "
            "with --backup, the records that an incomplete salvage lacks; this "
            "loses acknowledged writes",
            &options->discard_lost);
  add_v2_option(command, &options->v2_phase);
  command.example("Preview the repair:", "walctl repair --dry-run /var/lib/etcd/default")
      .example("Recover a lost database from a backup and the WAL:",
               "walctl repair --backup backup.db /var/lib/etcd/default")
      .run([&session, options](tool::Console& console) {
        return session.run(console, [&] { return repair(session, *options, console); });
      });
}

}  // namespace truss::walctl
