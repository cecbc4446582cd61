#include <memory>
#include <ostream>

#include "session.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/next.h"
#include "truss/tool/unfinished.h"
#include "truss/tool/values.h"
#include "truss/waltool/backup_repair.h"
#include "truss/waltool/member_start.h"
#include "truss/waltool/repair.h"
#include "truss/waltool/torn_write.h"

namespace truss::walctl {
namespace {

struct RepairOptions {
  std::string dir;
  std::string backup;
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

/// Replaces a refusal with a repair that ends the WAL where a member would, and names the entries
/// that this discards. Returns false if there is no such repair.
bool plan_torn_discard(tool::Console& console, const waltool::Evidence& evidence,
                       waltool::Judgement& judgement) {
  const auto torn = waltool::discard_torn_write(evidence, judgement);
  if (!torn) return false;
  const auto kept = torn->repair.last.value();
  const auto known = std::max(judgement.needed, evidence.entries.last()).value();
  if (known > kept) {
    warn(console, {"--discard-lost discards entries " + std::to_string(kept + 1) + " to " +
                   std::to_string(known) + ", which may have been acknowledged"});
  }
  judgement = *torn;
  return true;
}

/// Checks the files again, runs any repair that they still need, and appends it to `steps`.
Result<std::vector<std::string>> finish_repair(Session& session, const std::string& dir,
                                               tool::Console& console,
                                               std::vector<std::string> steps, bool discard_lost) {
  const auto& env = session.environment;
  TRUSS_ASSIGN(const auto where, session.locate(dir));
  TRUSS_ASSIGN(const auto repaired, session.examine_for_edit(dir, console));
  auto rest = waltool::judge(repaired);
  if (discard_lost) plan_torn_discard(console, repaired, rest);
  if (rest.repair.kind == waltool::RepairKind::kNone) return steps;
  TRUSS_ASSIGN(const auto more,
               waltool::repair(session.files, env.names, env.process, where, repaired, rest));
  steps.insert(steps.end(), more.begin(), more.end());
  return steps;
}

/// The member's repair can leave a directory that only Truss opens, so the usual repair follows it.
Result<std::vector<std::string>> recover(Session& session, const std::string& dir,
                                         tool::Console& console, const waltool::Evidence& evidence,
                                         const waltool::Judgement& judgement, bool discard_lost) {
  const auto& env = session.environment;
  TRUSS_ASSIGN(const auto where, session.locate(dir));
  auto steps = waltool::repair_steps(where, evidence, judgement);
  const tool::InterruptGuard guard;
  TRUSS_ASSIGN(const auto kept, waltool::keep_originals(session.files, env.names, where));
  for (const std::string& path : kept) steps.push_back("kept: " + path);
  TRUSS_TRY(waltool::repair_as_member(session.files, env.names, env.process, where, evidence,
                                      discard_lost));
  return finish_repair(session, dir, console, std::move(steps), discard_lost);
}

Result<std::vector<std::string>> carry_out(Session& session, const std::string& dir,
                                           tool::Console& console,
                                           const waltool::Evidence& evidence,
                                           const waltool::Judgement& judgement, bool discard_lost) {
  TRUSS_ASSIGN(const auto where, session.locate(dir));
  const auto& env = session.environment;
  auto steps =
      judgement.repair.kind == waltool::RepairKind::kRecover
          ? recover(session, dir, console, evidence, judgement, discard_lost)
          : waltool::repair(session.files, env.names, env.process, where, evidence, judgement);
  if (steps && judgement.repair.then_repairs_wal)
    steps = finish_repair(session, dir, console, *steps, discard_lost);
  if (!steps) return Unexpected(session.with_holder(steps.error(), where));
  return steps;
}

/// Replaces a refusal with a repair that gives up the lost entries. Returns false if there is none.
bool plan_discard(tool::Console& console, const waltool::Evidence& evidence,
                  waltool::Judgement& judgement) {
  // The member's own repair would leave the records after the cut in the WAL.
  if (waltool::is_cut_without_database(evidence) && evidence.faults.front().resumed &&
      plan_torn_discard(console, evidence, judgement))
    return true;
  if (waltool::may_discard_lost(evidence, judgement)) {
    judgement.repair.kind = waltool::RepairKind::kRecover;
    return true;
  }
  return plan_torn_discard(console, evidence, judgement);
}

/// Installs the backup as the database. The usual repair then makes the WAL start early enough.
Result<int> repair_from_backup(Session& session, const RepairOptions& options,
                               const datadir::DataDir& where, const waltool::Evidence& damaged,
                               tool::Console& console) {
  const auto& env = session.environment;
  TRUSS_ASSIGN(const auto plan,
               waltool::plan_backup_repair(session.files, env.process, where, damaged,
                                           waltool::judge(damaged), options.backup));
  warn(console, plan.warnings);
  if (!damaged.faults.empty()) warn(console, plan.judgement.cannot_exclude);
  std::vector<std::string> steps = {waltool::backup_step(plan)};
  std::vector<std::string> rest;
  if (!options.dry_run) {
    const auto kept = waltool::install_backup(session.files, env.names, plan);
    if (!kept) return Unexpected(session.with_holder(kept.error(), where));
    if (!kept->empty()) steps.push_back("kept: " + *kept);
    TRUSS_ASSIGN(const auto evidence, session.forecast(options.dir, console));
    const auto judgement = waltool::judge(evidence);
    if (judgement.repair.kind != waltool::RepairKind::kNone) {
      TRUSS_ASSIGN(rest, carry_out(session, options.dir, console, evidence, judgement, false));
    }
  } else if (plan.judgement.repair.kind != waltool::RepairKind::kNone) {
    rest = waltool::repair_steps(plan.dir, plan.evidence, plan.judgement);
  }
  steps.insert(steps.end(), rest.begin(), rest.end());
  print(session, console, plan.judgement.verdict, !options.dry_run, steps, "");
  return tool::kFine;
}

/// The advice for a missing WAL would replace a directory that holds lost writes.
Result<datadir::DataDir> locate_for_repair(Session& session, const std::string& dir) {
  auto where = session.locate(dir);
  if (where) return where;
  const auto rest = waltool::gather_without_wal(session.files, datadir::find(session.files, dir));
  if (rest) TRUSS_TRY(waltool::check_no_lost_commit(*rest));
  return where;
}

Result<int> repair(Session& session, const RepairOptions& options, tool::Console& console) {
  if (!options.backup.empty() && options.discard_lost)
    return fail(Code::kInvalidArgument, "--backup and --discard-lost cannot be combined");
  TRUSS_ASSIGN(const auto where, locate_for_repair(session, options.dir));
  TRUSS_ASSIGN(const auto evidence, session.forecast(options.dir, console));
  TRUSS_TRY(waltool::check_no_lost_commit(evidence));
  if (!options.backup.empty())
    return repair_from_backup(session, options, where, evidence, console);
  auto judgement = waltool::judge(evidence);
  const bool discards = options.discard_lost && plan_discard(console, evidence, judgement);
  const bool refused = judgement.repair.kind == waltool::RepairKind::kRefused;
  // The repaired or restored files no longer show what was in doubt.
  if (!evidence.faults.empty()) warn(console, judgement.cannot_exclude);
  if (judgement.verdict != waltool::Verdict::kClean && !evidence.examination.unchecked.empty())
    warn(console, {evidence.examination.unchecked});
  for (const waltool::FullVolume& volume : evidence.full_volumes) warn(console, {volume.text()});
  if (options.dry_run || refused) {
    auto steps = waltool::repair_steps(where, evidence, judgement);
    auto [notes, next] = session.advise(options.dir, evidence, judgement);
    steps.insert(steps.end(), notes.begin(), notes.end());
    if (discards) next += " --discard-lost";
    print(session, console, judgement.verdict, false, steps, next);
    return refused ? tool::kRefused : tool::kFine;
  }
  TRUSS_ASSIGN(auto steps, carry_out(session, options.dir, console, evidence, judgement, discards));
  if (evidence.is_wal_only()) warn(console, session.advise(options.dir, evidence, judgement).notes);
  const auto [notes, next] =
      discards ? session.advise(options.dir, waltool::Finding::kDiscarded) : waltool::Advice();
  steps.insert(steps.end(), notes.begin(), notes.end());
  print(session, console, judgement.verdict, true, steps, next);
  return tool::kFine;
}

}  // namespace

void add_repair(tool::Command& root, Session& session) {
  auto options = std::make_shared<RepairOptions>();
  root.command("repair", "repair a data directory, if the repair loses no committed data")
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
            "on a member without peers, give up the first lost WAL entry and all later ones; this "
            "loses acknowledged writes",
            &options->discard_lost)
      .example("Preview the repair:", "walctl repair --dry-run /var/lib/etcd/default")
      .example("Recover a lost database from a backup and the WAL:",
               "walctl repair --backup backup.db /var/lib/etcd/default")
      .run([&session, options](tool::Console& console) {
        return session.run(console, [&] { return repair(session, *options, console); });
      });
}

}  // namespace truss::walctl
