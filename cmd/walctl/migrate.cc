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

Result<std::string> correct_members(Session& session, const datadir::DataDir& where,
                                    const waltool::MemberDrift& drift) {
  TRUSS_ASSIGN(const auto lock, waltool::LogLock::take(session.files, where));
  const auto& env = session.environment;
  return waltool::correct_member_list(session.files, env.names, env.process, where, drift);
}

Result<int> migrate(Session& session, const MigrateOptions& options, tool::Console& console) {
  if (options.target.empty())
    return fail(Code::kInvalidArgument, "--target-version is required: use 3.5, 3.6 or 3.7");
  const auto minor = static_cast<unsigned>(options.target.back() - '0');
  TRUSS_ASSIGN(const auto where, session.locate(options.dir));
  TRUSS_ASSIGN(const auto evidence, session.gather(options.dir, console));
  TRUSS_ASSIGN(const auto plan, waltool::plan_migration(session.files, where, evidence, minor));
  if (!plan.newer_cluster_version.empty() && !options.force) {
    return fail(
        Code::kFailedPrecondition,
        "the cluster version is " + plan.newer_cluster_version + ", so " + release(minor) +
            " would refuse this directory: start the cluster and lower its version with `etcdctl "
            "downgrade enable`, one release at a time; see docs/guides/upgrade.md");
  }
  if (plan.too_new != raft::Index(0) && !options.force) {
    return fail(
        Code::kFailedPrecondition,
        "WAL entry " + std::to_string(plan.too_new.value()) +
            " requires an etcd release newer than " + release(minor) +
            ": run the member until it takes a snapshot that covers this entry, or use --force");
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
  root.command("migrate", "convert a stopped member's data directory for another etcd release")
      .describe(
          "Sets the storage version in the database, as `etcdutl migrate` does. A downgrade to 3.5 "
          "fails while the WAL has entries that 3.5 cannot read. The command also corrects the "
          "member list "
          "in the database, which etcd 3.6 and later rely on.")
      .argument("DIR", "data directory of a stopped member", &options->dir, tool::Hint::kFolder)
      .choice("--target-version", "X.Y",
              "etcd release to migrate the data directory to; this flag is required",
              &options->target, {"3.5", "3.6", "3.7"})
      .flag("--force",
            "migrate even if the WAL has entries that the target release cannot read; that release "
            "may then fail to start",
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
