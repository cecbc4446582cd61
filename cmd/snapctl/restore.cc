// The command restore, which creates a member's data directory from a snapshot or an archive.
#include "truss/snaptool/restore.h"

#include <algorithm>
#include <ostream>
#include <utility>

#include "archive_options.h"
#include "replayed_source.h"
#include "session.h"
#include "sources.h"
#include "truss/cluster/member.h"
#include "truss/cluster/revision_bump.h"
#include "truss/common/log.h"
#include "truss/datadir/data_dir.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/next.h"
#include "truss/tool/report.h"
#include "truss/tool/size_option.h"

namespace truss::snapctl {
namespace {

constexpr Duration kPollInterval = std::chrono::milliseconds(100);

struct RestoreArguments {
  snaptool::RestoreOptions options;
  std::string timeout;
  std::uint64_t memory_map_size = 0;
  bool dry_run = false;
  // For an archive.
  std::string from;
  std::string at;
  std::int64_t revision = 0;
  bool keep_revisions = false;
  bool all_members = false;
  ArchiveOptions place;
};

tool::Record record_of(const Session& session, const snaptool::Restored& made, bool dry_run) {
  tool::Record record;
  record.add("data directory", "dataDir", made.plan.data_dir)
      .add("WAL directory", "walDir", made.plan.wal_dir)
      .add("member", "memberID", cluster::id_text(made.plan.self))
      .add("cluster", "clusterID", cluster::id_text(made.plan.cluster))
      .add("members", "members", std::uint64_t{made.plan.members.size()})
      .also("memberId", cluster::id_text(made.plan.self))
      .also("clusterId", cluster::id_text(made.plan.cluster));
  if (!dry_run) {
    record.add("revision", "revision", made.revision)
        .add("compacted", "compactRevision",
             session.json() ? tool::Cell(made.compact_revision)
                            : compaction_text(made.compact_revision));
  }
  if (dry_run && !session.json()) record.add("dry run", "dryRun", "nothing was created");
  return record.also("made", !dry_run);
}

void warn_about_member(const snaptool::Restored& made, tool::Console& console) {
  if (!made.plan.warning.empty()) console.err << "snapctl: warning: " << made.plan.warning << "\n";
  if (made.owner_not_kept.empty()) return;
  const std::string& dir = made.plan.data_dir;
  console.err << "snapctl: the restored files belong to you, not to the owner of the directory: "
              << made.owner_not_kept << "\nnext: "
              << tool::command_line({"sudo", "chown", "-R", "--reference", dir,
                                     datadir::DataDir::at(dir).member, made.plan.wal_dir})
              << "\n";
}

void warn_of_revision_reuse(const RestoreArguments& args, tool::Console& console) {
  if (args.options.bump_revision == 0)
    console.err << "snapctl: " << cluster::revision_reuse_warning() << "\n";
}

/// With --timeout, waits until no process is writing the file. Other problems with the file are
/// reported when it is read.
Result<> wait_for_file(Session& session, const RestoreArguments& args) {
  if (args.timeout.empty()) return {};
  TRUSS_ASSIGN(const Duration timeout, snaptool::flag_time("--timeout", args.timeout));
  const MonoTime end = session.clock.now() + timeout;
  while (session.clock.now() < end) {
    const auto file = snaptool::DbFile::open(session.files, args.options.snapshot);
    if (file || file.error().code != Code::kUnavailable) break;
    session.wait(kPollInterval);
  }
  return {};
}

Result<std::vector<snaptool::RestoreOptions>> selected_members(const RestoreArguments& args) {
  if (args.all_members) return snaptool::each_member(args.options);
  return std::vector{args.options};
}

Result<snaptool::Restored> restore_member(Session& session, ReplayedSource& source,
                                          snaptool::RestoreOptions member, tool::Console& console) {
  SystemProcess process;
  const auto logger = make_json_logger(LogLevel::kError, {"stderr"});
  Bar bar(session, console, "restoring");
  const std::string from = std::exchange(member.snapshot, source.path());
  // Like the member's own database, a file that stands in for it has no SHA-256 trailer.
  member.skip_hash_check |= source.is_leaders_database();
  member.replay = source.replay();
  auto made = snaptool::restore(source.files(), process, *logger, member, bar.sink());
  if (made) return made;
  return Unexpected(about_file(session.files, made.error(),
                               snaptool::db_path_of(session.files, from).value_or(from)));
}

/// Explains --wal-dir to a user who has taken it for the source's WAL, as in the other commands.
Result<snaptool::RestorePlan> plan_member(const Session& session,
                                          const snaptool::RestoreOptions& member) {
  auto plan = snaptool::plan_restore(session.files, member);
  if (plan || plan.error().code != Code::kAlreadyExists || member.wal_dir.empty() ||
      !names_data_dir(session, member.snapshot) ||
      !waltool::segments_of(session.files, member.wal_dir))
    return plan;
  return fail(Code::kAlreadyExists,
              member.wal_dir +
                  " already holds a WAL, but --wal-dir names the WAL to create; if it is the "
                  "source's WAL, cut a snapshot with it, and restore that",
              tool::suggest({"snapctl", "cut", member.snapshot,
                             tool::beside(member.snapshot, ".cut"), "--wal-dir", member.wal_dir}));
}

Result<> restore_file(Session& session, const RestoreArguments& args, ReplayedSource& source,
                      tool::Console& console) {
  TRUSS_ASSIGN(const auto members, selected_members(args));
  std::vector<snaptool::Restored> made(members.size());
  for (std::size_t i = 0; i < members.size(); ++i) {
    TRUSS_ASSIGN(made[i].plan, plan_member(session, members[i]));
  }
  if (!args.dry_run) {
    TRUSS_TRY(wait_for_file(session, args));
    TRUSS_TRY(source.plan(""));
  }
  for (std::size_t i = 0; i < members.size(); ++i) {
    if (!args.dry_run) {
      auto restored = restore_member(session, source, members[i], console);
      // All members must get the same data, so the source can change only before the first one.
      if (!restored && i == 0 && source.give_up_after(restored.error()))
        restored = restore_member(session, source, members[i], console);
      TRUSS_ASSIGN(made[i], std::move(restored));
      if (i == 0) source.warn();
    }
    if (i == 0) warn_of_revision_reuse(args, console);
    tool::Record record = record_of(session, made[i], args.dry_run);
    source.add_to(record);
    add_damage(session, record);
    console.out << (i == 0 || session.json() ? "" : "\n") << record.render(session.format());
    warn_about_member(made[i], console);
  }
  return {};
}

/// Warns if the flags make the new cluster continue below a revision that the archive has seen.
void warn_of_archived_revisions(const RestoreArguments& args, const archive::Catalog& catalog,
                                std::int64_t restored, tool::Console& console) {
  const std::uint64_t bump = args.options.bump_revision;
  if (!args.keep_revisions && bump == 0) return;
  std::int64_t highest = restored;
  for (const archive::Span& span : catalog.spans) highest = std::max(highest, span.end.revision);
  if (bump > static_cast<std::uint64_t>(highest - restored)) return;
  console.err << "snapctl: clients may have seen revision " << highest
              << " or later ones, and new writes can reuse those revisions; restore without "
              << (args.keep_revisions ? "--keep-revisions" : "--bump-revision")
              << ", or restart all clients that cache keys\n";
}

Result<archive::Restored> run_archive_restore(Session& session, const RestoreArguments& args,
                                              const archive::Point& point, tool::Console& console) {
  if (args.keep_revisions && args.options.bump_revision > 0)
    return fail(Code::kInvalidArgument, "--keep-revisions cannot be combined with --bump-revision");
  archive::RestoreOptions options{point, {}, args.keep_revisions, args.dry_run};
  TRUSS_ASSIGN(options.members, selected_members(args));
  TRUSS_ASSIGN(const archive::Archive from,
               args.place.open(session, args.options.snapshot, console));
  SystemProcess process;
  const auto logger = make_json_logger(LogLevel::kError, {"stderr"});
  Bar bar(session, console, "restoring");
  TRUSS_ASSIGN(auto made, archive::restore(from, process, *logger, options, bar.sink()));
  warn_of_archived_revisions(args, from.catalog, made.moment.revision, console);
  return made;
}

int restore_archive(Session& session, const RestoreArguments& args, tool::Console& console) {
  const auto point = args.place.point(session, args.at, args.revision);
  if (!point) return report(console, point.error());
  auto made = run_archive_restore(session, args, *point, console);
  if (!made && made.error().code == Code::kCorruption)
    tool::add_suggestion(made.error(), tool::suggest({"snapctl", "verify", args.options.snapshot}));
  if (!made) return report(console, made.error());
  const archive::RestoredState& moment = made->moment;
  for (const snaptool::Restored& member : made->members) {
    tool::Record record = record_of(session, member, args.dry_run);
    if (point->time)
      record.add("requested time", "requestedTime", archive::time_text(*point->time));
    record.add("from timeline", "timeline", moment.timeline)
        .add("from revision", "archivedRevision", moment.revision)
        .add("time of that revision", "archivedTime", archive::time_text(moment.seen))
        .add("keys", "keys", moment.keys)
        .add("archived members", "archivedMembers", tool::printable(moment.members));
    if (&member != &made->members.front() && !session.json()) console.out << "\n";
    console.out << record.render(session.format());
    warn_about_member(member, console);
  }
  return tool::kFine;
}

int restore(Session& session, RestoreArguments args, tool::Console& console) {
  std::string& source = args.options.snapshot;
  if (source.empty() == args.from.empty())
    return report(console,
                  {Code::kInvalidArgument, "specify exactly one source: FILE or --from ARCHIVE"});
  if (source.empty()) source = args.from;
  prepare_sources(session, args.place, {source}, console);
  ReplayedSource replayed(session, source, console);
  const bool absent = !args.from.empty() && !exists(session.files, source);
  if (absent || archive::names_archive(session.files, source))
    return restore_archive(session, args, console);
  if (!args.at.empty() || args.revision != 0 || args.place.timeline != 0) {
    return report(console, {Code::kInvalidArgument,
                            "--at, --rev and --timeline require a backup archive, but " + source +
                                " is not one"});
  }
  const auto done = restore_file(session, args, replayed, console);
  return done ? exit_after_work(session) : report(console, done.error());
}

void add_archive_flags(tool::Command& command, RestoreArguments& args) {
  // An empty time, for example from an unset shell variable, must not select the latest state.
  const auto take_time = [&args](const std::string& text) -> Result<> {
    TRUSS_TRY(archive::parse_time(text, {}, "UTC"));
    args.at = text;
    return {};
  };
  command
      .describe(
          "A backup archive is restored to its latest state, or to the state that --at or "
          "--rev selects. The new cluster continues at least one billion revisions above the "
          "archive's highest revision, and all earlier revisions are compacted, so that watch "
          "clients reload their data. Give every member the same --rev: members that are "
          "restored to different states get different cluster IDs and reject each other.")
      .option("--from", "ARCHIVE",
              "restore from this backup archive instead of a snapshot file; give a directory or "
              "s3://BUCKET/PREFIX",
              &args.from, tool::Hint::kFolder)
      .parsed("--at", "TIME", kAtHelp, take_time)
      .option("--revision,--rev", "REVISION", "restore the backup archive's state at this revision",
              &args.revision)
      .flag("--keep-revisions",
            "when restoring a backup archive, keep the original revision numbers and key history "
            "instead of skipping ahead to a higher revision. This is safe only if no client has "
            "seen a revision later than the restored one",
            &args.keep_revisions)
      .example("Restore the state of ten minutes ago:",
               "snapctl restore --from /mnt/backup/etcd --at '10m ago' --data-dir default.etcd");
  args.place.add_to(command);
}

}  // namespace

Holder add_restore_command(tool::Command& root, Session& session) {
  auto args = std::make_shared<RestoreArguments>();
  snaptool::RestoreOptions& to = args->options;
  to.threads = session.processors;
  to.names = session.names;
  tool::Command& command =
      root.command("restore", "create data directories from a snapshot or a backup archive");
  command
      .describe(
          "Bootstraps a new cluster that starts with the snapshot's keys. --all-members creates "
          "the directories of all members. Alternatively, run the command on each "
          "machine with its --name, and with the same snapshot, --initial-cluster and "
          "--initial-cluster-token. Then "
          "start each member with its name, its directory and its peer URL. The directory is built "
          "under a temporary name, and renamed when "
          "it is complete and synced to disk.")
      .describe(
          "If the source is a data directory, the entries of its WAL are applied as by `snapctl "
          "cut`. As in etcdutl, --wal-dir names the new WAL; if the source has a separate WAL, "
          "restore the result of `snapctl cut --wal-dir`.")
      .describe(
          "The restored files get the same owner as the data directory or, if that directory does "
          "not exist yet, as its nearest existing parent. The data directory may be the root of a "
          "volume, because lost+found is ignored.")
      .optional_argument("FILE", "snapshot, database file, data directory or backup archive",
                         &to.snapshot, tool::Hint::kFile)
      .option("--data-dir", "DIR",
              "data directory to create (default: the member's name followed by .etcd)",
              &to.data_dir, tool::Hint::kFolder)
      .option(
          "--wal-dir", "DIR",
          "separate directory to create for the WAL (default: member/wal in the data directory)",
          &to.wal_dir, tool::Hint::kFolder)
      .option("--name", "NAME", "name of the member to restore", &to.name)
      .option("--initial-cluster", "NAME=URL,...",
              "names and peer URLs of all members of the new cluster (default: this member alone)",
              &to.initial_cluster)
      .flag("--all-members",
            "create a data directory for every member in --initial-cluster; each directory is "
            "named NAME.etcd and placed inside --data-dir",
            &args->all_members)
      .option("--initial-cluster-token", "TOKEN",
              "token used to generate the IDs of the new cluster and its members; use the same "
              "token for every member",
              &to.initial_cluster_token)
      .option("--initial-advertise-peer-urls", "URLS",
              "this member's peer URLs (default: its entry in --initial-cluster, or "
              "http://localhost:2380)",
              &to.advertise_peer_urls)
      .flag("--skip-hash-check",
            "restore a snapshot even if the SHA-256 checksum at its end is missing or wrong",
            &to.skip_hash_check)
      .option("--bump-revision", "N",
              "increase the restored revision by N, so that clients do not see the revision go "
              "backwards",
              &to.bump_revision)
      .flag("--mark-compacted",
            "mark all earlier revisions as compacted, so that watch clients reload their data; use "
            "together with --bump-revision",
            &to.mark_compacted)
      .add(tool::size_option("--initial-memory-map-size", "BYTES",
                             "accepted for compatibility with etcdutl; has no effect",
                             &args->memory_map_size))
      .option("--timeout", "TIME",
              "if another process is still writing the snapshot file, wait up to this long "
              "(default: fail immediately)",
              &args->timeout)
      .flag("--dry-run",
            "check the flags and directories and show what would be restored, without creating any "
            "file",
            &args->dry_run)
      .advanced("--initial-memory-map-size,--timeout")
      .ignores("--initial-memory-map-size", "in Truss")
      .ignores_with("--timeout,--skip-hash-check", "--dry-run")
      .ignores_with("--name,--initial-advertise-peer-urls", "--all-members")
      .example("Restore a single-member cluster:",
               "snapctl restore backup.db --data-dir /var/lib/etcd/default --bump-revision "
               "1000000000 --mark-compacted")
      .example("Restore three members, into restored/n1.etcd and so on:",
               "snapctl restore backup.db --all-members --data-dir restored --initial-cluster "
               "n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380 "
               "--bump-revision 1000000000 "
               "--mark-compacted")
      .run([&session, args](tool::Console& c) { return restore(session, *args, c); });
  add_archive_flags(command, *args);
  return args;
}

}  // namespace truss::snapctl
