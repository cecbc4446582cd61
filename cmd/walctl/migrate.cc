#include "truss/waltool/migrate.h"

#include <memory>
#include <ostream>

#include "session.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/next.h"
#include "truss/tool/report.h"
#include "truss/waltool/directory.h"
#include "truss/waltool/repair.h"

namespace truss::walctl {
namespace {

struct MigrateOptions {
  std::string dir;
  std::string target;
  bool force = false;
  bool dry_run = false;
};

std::string release(unsigned minor) { return "3." + std::to_string(minor); }

Result<std::string> correct_members(Session& session, const datadir::DataDir& where,
                                    const waltool::MemberDrift& drift) {
  TRUSS_ASSIGN(const auto lock, waltool::LogLock::take(session.files, where));
  return waltool::correct_member_list(session.services(), where, drift);
}

Result<> check_start(const waltool::Evidence& evidence, const waltool::Migration& plan) {
  const std::string prefix =
      release(plan.to_minor) + " would not start on this directory, because ";
  const waltool::Judgement judgement = waltool::judge(evidence);
  const bool only_torn = judgement.repair.kind == waltool::RepairKind::kTrim &&
                         evidence.faults.front().kind == waltool::FaultKind::kTornTail;
  if (judgement.verdict != waltool::Verdict::kClean && !only_torn)
    return fail(Code::kFailedPrecondition, prefix + "it needs a repair");
  if (plan.obstacle.empty()) return {};
  return fail(Code::kFailedPrecondition, prefix + plan.obstacle,
              tool::suggest({"walctl", "migrate", "--help"}));
}

Result<int> migrate(Session& session, const MigrateOptions& options, tool::Console& console) {
  if (options.target.empty())
    return fail(Code::kInvalidArgument, "--target-version is required: use 3.5, 3.6, 3.7 or 3.8");
  const auto minor = static_cast<unsigned>(options.target.back() - '0');
  TRUSS_ASSIGN(const auto where, session.locate(options.dir));
  TRUSS_ASSIGN(auto directory, session.read(options.dir, waltool::Depth::kStart, console));
  TRUSS_ASSIGN(const auto evidence, directory.evidence_for_edit());
  TRUSS_TRY(waltool::check_no_lost_commit(evidence));
  TRUSS_ASSIGN(const auto plan, waltool::plan_migration(session.files, evidence, minor));
  warn(console, waltool::unreadable_parts(evidence));
  if (const Result<> starts = check_start(evidence, plan); !starts) {
    if (!options.force) return Unexpected(starts.error());
    warn(console, {tool::message_of(starts.error())});
  }
  if (const std::string note = waltool::judge(evidence).before_3_7;
      minor >= 7 && plan.obstacle.empty() && !note.empty())
    warn(console, {note});
  const waltool::MemberDrift drift = waltool::member_drift(evidence);
  if (!drift.empty() && !options.dry_run) {
    const auto done = correct_members(session, where, drift);
    if (!done) return Unexpected(session.with_holder(done.error(), where));
  }
  const bool of_3_4 = plan.from_minor == 4;
  const bool needed = plan.from_minor != plan.to_minor && !of_3_4;
  if (options.dry_run && (needed || !drift.empty())) TRUSS_TRY(session.check_stopped(where));
  if (needed && !options.dry_run) {
    const auto done = waltool::migrate(session.services(), where, plan);
    if (!done) return Unexpected(session.with_holder(done.error(), where));
  }
  tool::Record record;
  record.add("storage version was", "from", release(plan.from_minor))
      .add("storage version", "to", release(plan.to_minor))
      .add("changed", "changed", (needed || !drift.empty()) && !options.dry_run);
  if (!drift.empty())
    record.add(options.dry_run ? "members to correct" : "members corrected", "members",
               "the database " + waltool::drift_text(evidence, drift));
  if (of_3_4)
    record.add("left to do", "leftToDo",
               "start etcd 3.5 on this directory; it reads a 3.4 directory without conversion");
  console.out << record.render(session.format());
  return tool::kFine;
}

}  // namespace

void add_migrate(tool::Command& root, Session& session) {
  auto options = std::make_shared<MigrateOptions>();
  root.command("migrate",
               "set the storage version of a stopped member's database for another etcd release")
      .describe(
          "Sets the storage version in the database, as `etcdutl migrate` does. The command "
          "changes nothing if the target release would not start afterwards. Before a downgrade, "
          "lower the cluster version with `etcdctl downgrade enable`, and let the member take a "
          "snapshot. The command also corrects the member list in the database, which etcd 3.6 and "
          "later rely on.")
      .argument("DIR", "data directory of a stopped member", &options->dir, tool::Hint::kFolder)
      .choice("--target-version", "X.Y",
              "etcd release to migrate the data directory to; this flag is required",
              &options->target, {"3.5", "3.6", "3.7", "3.8"})
      .flag("--force", "migrate even if the target release is expected to fail on this directory",
            &options->force)
      .flag("-n,--dry-run", "print the planned changes without changing any file",
            &options->dry_run)
      .example("Downgrade a directory to 3.5:",
               "walctl migrate --target-version 3.5 /var/lib/etcd/default")
      .run([&session, options](tool::Console& console) {
        return session.run(console, [&] { return migrate(session, *options, console); });
      });
}

}  // namespace truss::walctl
