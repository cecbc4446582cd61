#include <memory>
#include <ostream>

#include "session.h"
#include "truss/recovery/lost_commit.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/json_writer.h"
#include "truss/tool/next.h"
#include "truss/tool/unfinished.h"
#include "truss/waltool/member_start.h"
#include "truss/waltool/repair.h"

namespace truss::walctl {
namespace {

struct RepairOptions {
  std::string dir;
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

/// The member's repair can leave a directory that only Truss opens, so the usual repair follows it.
Result<std::vector<std::string>> recover(Session& session, const std::string& dir,
                                         tool::Console& console, const waltool::Evidence& evidence,
                                         const waltool::Judgement& judgement, bool discard_lost) {
  const auto& env = session.environment;
  TRUSS_ASSIGN(auto where, session.locate(dir));
  auto steps = waltool::repair_steps(where, evidence, judgement);
  const tool::InterruptGuard guard;
  TRUSS_ASSIGN(const auto kept, waltool::keep_originals(session.files, env.names, where));
  for (const std::string& path : kept) steps.push_back("kept: " + path);
  TRUSS_TRY(waltool::repair_as_member(session.files, env.names, env.process, where, evidence,
                                      discard_lost));
  TRUSS_ASSIGN(where, session.locate(dir));
  TRUSS_ASSIGN(const auto repaired, session.examine_for_edit(dir, console));
  const auto rest = waltool::judge(repaired);
  if (rest.repair.kind == waltool::RepairKind::kNone) return steps;
  TRUSS_ASSIGN(const auto more,
               waltool::repair(session.files, env.names, env.process, where, repaired, rest));
  steps.insert(steps.end(), more.begin(), more.end());
  return steps;
}

/// The marker is checked directly, because a directory that was moved aside gets no forecast.
Result<> check_no_lost_commit(Session& session, const std::string& dir) {
  const datadir::DataDir own = datadir::find(session.files, dir);
  const auto proof =
      own.member.empty() ? std::nullopt : recovery::load_lost_commit(session.files, own);
  if (!proof) return {};
  return fail(Code::kFailedPrecondition, recovery::lost_commit_advice(*proof, own));
}

Result<int> repair(Session& session, const RepairOptions& options, tool::Console& console) {
  TRUSS_TRY(check_no_lost_commit(session, options.dir));
  TRUSS_ASSIGN(const auto where, session.locate(options.dir));
  TRUSS_ASSIGN(const auto evidence, session.forecast(options.dir, console));
  auto judgement = waltool::judge(evidence);
  const bool discards = options.discard_lost && waltool::may_discard_lost(evidence, judgement);
  if (discards) judgement.repair.kind = waltool::RepairKind::kRecover;
  const bool refused = judgement.repair.kind == waltool::RepairKind::kRefused;
  // The repaired or restored files no longer show what was in doubt.
  if (!evidence.faults.empty()) warn(console, judgement.cannot_exclude);
  if (judgement.verdict != waltool::Verdict::kClean && !evidence.db_unchecked.empty())
    warn(console, {evidence.db_unchecked});
  if (options.dry_run || refused) {
    auto steps = waltool::repair_steps(where, evidence, judgement);
    auto [notes, next] = session.advise(options.dir, evidence, judgement);
    steps.insert(steps.end(), notes.begin(), notes.end());
    if (discards) next += " --discard-lost";
    print(session, console, judgement.verdict, false, steps, next);
    return refused ? tool::kRefused : tool::kFine;
  }
  const auto& env = session.environment;
  auto steps =
      judgement.repair.kind == waltool::RepairKind::kRecover
          ? recover(session, options.dir, console, evidence, judgement, discards)
          : waltool::repair(session.files, env.names, env.process, where, evidence, judgement);
  if (!steps) return Unexpected(session.with_holder(steps.error(), where));
  const auto [notes, next] =
      discards ? session.advise(options.dir, waltool::Finding::kDiscarded) : waltool::Advice();
  steps->insert(steps->end(), notes.begin(), notes.end());
  print(session, console, judgement.verdict, true, *steps, next);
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
          "LOST or UNKNOWN, repair changes nothing unless --discard-lost applies.")
      .argument("DIR", "data directory of a stopped member", &options->dir, tool::Hint::kFolder)
      .flag("-n,--dry-run", "print the repair steps without changing any file", &options->dry_run)
      .flag("--discard-lost",
            "on a member without peers, give up the first lost WAL entry and all later ones; this "
            "loses acknowledged writes",
            &options->discard_lost)
      .example("Preview the repair:", "walctl repair --dry-run /var/lib/etcd/default")
      .run([&session, options](tool::Console& console) {
        return session.run(console, [&] { return repair(session, *options, console); });
      });
}

}  // namespace truss::walctl
