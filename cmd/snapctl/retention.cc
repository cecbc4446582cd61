// The commands `prune` and `base-backup`, which let an operator manage an archive's contents. An
// archive consists of base backups and segments (the changes that follow them). Each has a header,
// in which a segment records the archiver's retention settings.
#include <algorithm>
#include <ostream>

#include "archive_options.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/report.h"

namespace truss::snapctl {
namespace {

struct RetentionArguments {
  std::string address;
  archive::RetentionFlags retention;
  bool trust_clock = false;
  bool dry_run = false;
  Duration timeout = std::chrono::hours(1);
};

/// Returns the retention to apply: the flags, with defaults from the archive's last segment.
/// Fails if the period is unknown, because guessing it could delete backups.
Result<archive::Retention> retention_of(const archive::Archive& opened,
                                        const archive::RetentionFlags& flags) {
  const archive::ObjectHeader end = opened.catalog.last_segment.value_or(archive::ObjectHeader{});
  // The recorded retention may be outdated if a later object cannot be read.
  const bool is_last =
      std::ranges::none_of(opened.catalog.problems,
                           [&](const archive::Problem& problem) { return problem.id > end.id; });
  const auto recorded = archive::recorded_retention(end);
  if (recorded && is_last) return flags.over(*recorded);
  const std::string cause =
      "the archive does not record its retention, because a release before 0.5 wrote its last "
      "segment or that segment cannot be read; ";
  if (!flags.keep)
    return fail(Code::kFailedPrecondition, cause + "no backup is deleted unless you pass --keep");
  const archive::Retention retention = flags.over(recorded.value_or(archive::Retention{}));
  if (!flags.keep_base_backups) opened.warn(cause + "using " + archive::retention_text(retention));
  return retention;
}

Result<tool::Record> run_prune(const Session& session, const RetentionArguments& args,
                               tool::Console& console) {
  TRUSS_ASSIGN(const archive::Archive opened,
               ArchiveOptions().open(session, args.address, console));
  for (const archive::Problem& problem : opened.catalog.problems) {
    if (!problem.in_cold_storage()) opened.warn(problem.what);
  }
  TRUSS_ASSIGN(const archive::Retention retention, retention_of(opened, args.retention));
  const archive::PrunePlan plan =
      archive::plan_prune(opened.catalog, {.retention = retention,
                                           .now = archive::time_now(session.clock),
                                           .trust_clock = args.trust_clock});
  if (!args.dry_run) TRUSS_TRY(archive::prune(*opened.store, plan, [] { return false; }));
  tool::Record record;
  record.add("expired bases", "bases", std::uint64_t{plan.base_backups.size()})
      .add("expired segments", "segments", std::uint64_t{plan.segments.size()})
      .add("deleted", "deleted", !args.dry_run);
  add_retention(record, retention);
  if (opened.catalog.spans.empty()) return record;
  const archive::ObjectHeader oldest =
      plan.oldest_kept.value_or(opened.catalog.spans.front().base_backup);
  record.add("oldest readable base", "oldestBase", oldest.id.name())
      .add("restorable from", "firstTime", archive::time_text(oldest.time))
      .add("restorable from revision", "firstRevision", oldest.revision);
  return record;
}

Result<tool::Record> run_base_backup(const Session& session, const RetentionArguments& args,
                                     tool::Console& console) {
  TRUSS_ASSIGN(const archive::Archive opened,
               ArchiveOptions().open(session, args.address, console));
  TRUSS_ASSIGN(const archive::ObjectHeader base_backup,
               archive::request_base_backup(opened.host, *opened.store, args.timeout));
  tool::Record record;
  record.add("base", "base", base_backup.id.name())
      .add("revision", "revision", base_backup.revision)
      .add("time", "time", archive::time_text(base_backup.time));
  return record;
}

int print_record(const Session& session, const Result<tool::Record>& record,
                 tool::Console& console) {
  if (!record) return report(console, record.error());
  console.out << record->render(session.format());
  return tool::kFine;
}

}  // namespace

Holder add_retention_commands(tool::Command& root, Session& session) {
  auto args = std::make_shared<RetentionArguments>();
  tool::Command& prune = root.command("prune", "delete the expired objects of a backup archive");
  prune
      .describe(
          "Deletes expired base backups and changes. You can still restore to any time in the "
          "retention period (--keep), which by default is the archiver's. If the archiver is older "
          "than release 0.5, the command needs --keep. The archiver also deletes expired "
          "data after each base "
          "backup. This command can run while an archiver is writing, and needs no encryption key. "
          "The age of a backup is counted back from the archive's last update, and includes only "
          "the time when an archiver was running, so a wrong clock cannot cause recent backups to "
          "be deleted.")
      .argument("ARCHIVE", kArchiveHelp, &args->address, tool::Hint::kFolder);
  add_retention(prune, &args->retention, "the period that the archiver has recorded in the archive",
                "the number that the archiver has recorded in the archive");
  prune
      .flag("--trust-clock",
            "use this machine's clock to decide how old each backup is. If the clock is wrong, "
            "recent backups can be deleted. By default, a backup ages only while `snapctl archive` "
            "is running",
            &args->trust_clock)
      .flag("--dry-run", "show which backup data has expired, without deleting it", &args->dry_run)
      .example("See what a retention period of two days would delete:",
               "snapctl prune /mnt/backup/etcd --keep 2d --dry-run")
      .run([&session, args](tool::Console& c) {
        return print_record(session, run_prune(session, *args, c), c);
      });
  tool::Command& base_backup =
      root.command("base-backup", "make the running archiver take a base backup now");
  base_backup
      .describe(
          "Stores a request in the archive, and waits until the archiver has stored a new base "
          "backup (a full copy of the database). The command needs write access to the archive, "
          "but no encryption key and no access to the cluster.")
      .argument("ARCHIVE", kArchiveHelp, &args->address, tool::Hint::kFolder);
  add_period(base_backup, "--timeout", "how long to wait for the new base backup before failing",
             &args->timeout, "1h");
  base_backup
      .example("Take a base backup before an upgrade:", "snapctl base-backup /mnt/backup/etcd")
      .run([&session, args](tool::Console& c) {
        return print_record(session, run_base_backup(session, *args, c), c);
      });
  return args;
}

}  // namespace truss::snapctl
