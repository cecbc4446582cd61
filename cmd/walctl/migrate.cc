#include "truss/waltool/migrate.h"

#include <memory>
#include <ostream>

#include "session.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/report.h"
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

Result<std::string> correct_members(Session& session, const waltool::DataDir& where,
                                    const waltool::MemberDrift& drift) {
  TRUSS_ASSIGN(const auto lock, waltool::LogLock::take(session.files, where));
  const auto& env = session.environment;
  return waltool::set_members_right(session.files, env.names, env.process, where, drift);
}

Result<int> migrate(Session& session, const MigrateOptions& options, tool::Console& console) {
  if (options.target.empty())
    return fail(Code::kInvalidArgument, "--target-version must say the release: 3.5, 3.6 or 3.7");
  const auto minor = static_cast<unsigned>(options.target.back() - '0');
  TRUSS_ASSIGN(const auto where, session.locate(options.dir));
  TRUSS_ASSIGN(const auto evidence, session.gather(options.dir, console));
  TRUSS_ASSIGN(const auto plan, waltool::plan_migration(session.files, where, evidence, minor));
  if (plan.too_new != raft::Index(0) && !options.force) {
    return fail(Code::kFailedPrecondition,
                "entry " + std::to_string(plan.too_new.value()) +
                    " of the log is of a release above " + release(minor) +
                    ": let the member take a snapshot first, or use --force");
  }
  const waltool::MemberDrift drift = waltool::member_drift(evidence);
  if (!drift.empty() && !options.dry_run) {
    const auto done = correct_members(session, where, drift);
    if (!done) return Unexpected(session.with_holder(done.error(), where));
  }
  const bool of_3_4 = plan.from_minor == 4;
  const bool needed = plan.from_minor != plan.to_minor && !of_3_4;
  if (needed && !options.dry_run) {
    const auto done = waltool::migrate(session.files, session.environment.process, where, plan);
    if (!done) return Unexpected(session.with_holder(done.error(), where));
  }
  tool::Record record;
  record.add("storage version was", "from", release(plan.from_minor))
      .add("storage version", "to", release(plan.to_minor))
      .add("changed", "changed", (needed || !drift.empty()) && !options.dry_run);
  if (!drift.empty())
    record.add(options.dry_run ? "members to correct" : "members corrected", "members",
               "the db " + waltool::drift_text(evidence, drift));
  if (of_3_4)
    record.add("left to do", "leftToDo",
               "start 3.5 on it, which takes a directory of 3.4 as it is");
  console.out << record.render(session.format());
  return tool::kFine;
}

}  // namespace

void add_migrate(tool::Command& root, Session& session) {
  auto options = std::make_shared<MigrateOptions>();
  root.command("migrate", "make a stopped member's directory one of another release")
      .describe(
          "Sets the storage version in the db, as `etcdutl migrate` does. Going back to 3.5 is "
          "refused while the log has entries that 3.5 can't read. Corrects the members that the db "
          "lists, which etcd believes from 3.6 on.")
      .argument("DIR", "data directory", &options->dir, tool::Hint::kFolder)
      .choice("--target-version", "X.Y", "release that is to start on it", &options->target,
              {"3.5", "3.6", "3.7"})
      .flag("--force", "also where the log has newer entries", &options->force)
      .flag("-n,--dry-run", "say what would be done, change nothing", &options->dry_run)
      .example("Back to 3.5:", "walctl migrate --target-version 3.5 /var/lib/etcd/default")
      .run([&session, options](tool::Console& console) {
        return session.run(console, [&] { return migrate(session, *options, console); });
      });
}

}  // namespace truss::walctl
