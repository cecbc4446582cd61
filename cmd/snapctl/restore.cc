// restore: a member's data directory from a snapshot.
#include "truss/snaptool/restore.h"

#include <map>
#include <ostream>
#include <sstream>

#include "archive_options.h"
#include "session.h"
#include "truss/cluster/member.h"
#include "truss/common/log.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/next.h"
#include "truss/tool/report.h"

namespace truss::snapctl {
namespace {

constexpr Duration kBetweenLooks = std::chrono::milliseconds(100);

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

tool::Record record_of(const snaptool::Restored& made, bool dry_run) {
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
        .add("compacted", "compactRevision", made.compact_revision);
  }
  record.add("made", "made", !dry_run);
  return record;
}

void warn_of_owner(const snaptool::Restored& made, tool::Console& console) {
  if (made.owner_not_kept.empty()) return;
  const std::string& dir = made.plan.data_dir;
  console.err << "snapctl: the files are yours, the directory is another's: " << made.owner_not_kept
              << tool::next_line({"sudo", "chown", "-R", "--reference", dir,
                                  join_path(dir, "member"), made.plan.wal_dir})
              << "\n";
}

/// Waits for a process that writes to the file, if told to. All else that is wrong with the file is
/// found when it is read.
Result<> wait_for_file(Session& session, const RestoreArguments& args) {
  if (args.timeout.empty()) return {};
  TRUSS_ASSIGN(const Duration patience, flag_time("--timeout", args.timeout));
  const MonoTime end = session.clock.now() + patience;
  while (session.clock.now() < end) {
    const auto file = snaptool::DbFile::open(session.files, args.options.snapshot);
    if (file || file.error().code != Code::kUnavailable) break;
    session.wait(kBetweenLooks);
  }
  return {};
}

int restore_file(Session& session, const RestoreArguments& args, tool::Console& console) {
  if (args.dry_run) {
    auto plan = snaptool::plan_restore(session.files, args.options);
    if (!plan) return report(console, plan.error());
    console.out << record_of({.plan = std::move(*plan)}, true).render(session.format());
    return tool::kFine;
  }
  const auto free = wait_for_file(session, args);
  if (!free) return report(console, free.error());
  SystemProcess process;
  const auto logger = make_json_logger(LogLevel::kError, {"stderr"});
  Bar bar(session, console, "restoring");
  const auto made = snaptool::restore(session.files, process, *logger, args.options, bar.sink());
  if (!made) {
    const std::string& from = args.options.snapshot;
    return report(console, made.error(), snaptool::db_path_of(session.files, from).value_or(from));
  }
  warn_of_lost_meta(session, console, args.options.snapshot);
  console.out << record_of(*made, false).render(session.format());
  warn_of_owner(*made, console);
  return tool::kFine;
}

/// One for each name of --initial-cluster, below --data-dir.
Result<std::vector<snaptool::RestoreOptions>> each_member(const snaptool::RestoreOptions& given) {
  if (given.initial_cluster.empty() || !given.wal_dir.empty())
    return fail(Code::kInvalidArgument,
                "--all-members needs --initial-cluster, and takes no --wal-dir");
  std::map<std::string, std::string> urls;
  std::istringstream list(given.initial_cluster);
  for (std::string name, url; std::getline(list, name, '=') && std::getline(list, url, ',');)
    urls[name] += (urls[name].empty() ? "" : ",") + url;
  std::vector<snaptool::RestoreOptions> members;
  for (const auto& [name, own_urls] : urls) {
    snaptool::RestoreOptions& member = members.emplace_back(given);
    member.name = name;
    member.advertise_peer_urls = own_urls;
    member.data_dir = join_path(given.data_dir, name + ".etcd");
  }
  return members;
}

Result<archive::Restored> run_archive_restore(Session& session, const RestoreArguments& args,
                                              tool::Console& console) {
  if (args.keep_revisions && args.options.bump_revision > 0)
    return fail(Code::kInvalidArgument, "--keep-revisions and --bump-revision exclude each other");
  archive::RestoreOptions options{{}, {args.options}, args.keep_revisions, args.dry_run};
  TRUSS_ASSIGN(options.point, args.place.point(session, args.at, args.revision));
  if (args.all_members) {
    TRUSS_ASSIGN(options.members, each_member(args.options));
  }
  TRUSS_ASSIGN(const archive::Archive from,
               args.place.open(session, args.options.snapshot, console));
  SystemProcess process;
  const auto logger = make_json_logger(LogLevel::kError, {"stderr"});
  Bar bar(session, console, "restoring");
  return archive::restore(from, process, *logger, options, bar.sink());
}

int restore_archive(Session& session, const RestoreArguments& args, tool::Console& console) {
  auto made = run_archive_restore(session, args, console);
  if (!made && made.error().code == Code::kCorruption)
    made.error().message += tool::next_line({"snapctl", "verify", args.options.snapshot});
  if (!made) return report(console, made.error());
  const archive::Moment& moment = made->moment;
  for (const snaptool::Restored& member : made->members) {
    tool::Record record = record_of(member, args.dry_run);
    record.add("from timeline", "timeline", moment.timeline)
        .add("from revision", "archivedRevision", moment.revision)
        .add("reached by", "archivedTime", archive::time_text(moment.seen))
        .add("members then", "archivedMembers", tool::printable(moment.members));
    if (&member != &made->members.front() && !session.json()) console.out << "\n";
    console.out << record.render(session.format());
    warn_of_owner(member, console);
  }
  return tool::kFine;
}

int restore(Session& session, RestoreArguments args, tool::Console& console) {
  std::string& source = args.options.snapshot;
  if (source.empty() == args.from.empty())
    return report(console,
                  {Code::kInvalidArgument, "say what to restore: either FILE or --from ARCHIVE"});
  if (source.empty()) source = args.from;
  const bool absent = !args.from.empty() && !exists(session.files, source);
  if (absent || archive::names_archive(session.files, source))
    return restore_archive(session, args, console);
  if (!args.at.empty() || args.revision != 0 || args.all_members || args.place.timeline != 0) {
    return report(
        console,
        {Code::kInvalidArgument,
         source + " is no archive: --at, --revision, --timeline and --all-members need one"});
  }
  return restore_file(session, args, console);
}

void add_archive_flags(tool::Command& command, RestoreArguments& args) {
  // An empty one, as of an unset variable, must not mean the archive's end.
  const auto take_time = [&args](const std::string& text) -> Result<> {
    TRUSS_TRY(archive::parse_time(text, {}));
    args.at = text;
    return {};
  };
  command
      .describe(
          "An archive is restored to its end, or to --at or --revision. The new cluster goes on at "
          "least a billion revisions above all that the archive has seen, with all before "
          "compacted, so that watchers list again. Give every member the same --revision: those "
          "restored to different states get different cluster ids, and refuse each other.")
      .option("--from", "ARCHIVE", "in place of FILE: a folder, or s3://BUCKET/PREFIX", &args.from,
              tool::Hint::kFolder)
      .parsed("--at", "TIME", kAtHelp, take_time)
      .option("--revision,--rev", "REVISION", "of an archive: as of this revision", &args.revision)
      .flag("--keep-revisions",
            "of an archive: go on at the restored revision, with the history before it",
            &args.keep_revisions)
      .flag("--all-members",
            "of an archive: make NAME.etcd below --data-dir for each of --initial-cluster",
            &args.all_members)
      .example("As it was ten minutes ago:",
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
      root.command("restore", "make a member's data directory from a snapshot or an archive");
  command
      .describe(
          "Founds a new cluster that begins with the snapshot's keys. Run it once for each member, "
          "with the same file, --initial-cluster and token, and start the members then. The "
          "directory is made under another name and moved into place when it is whole and on disk.")
      .describe(
          "The files get the owner of the directory, or of the nearest one above it that is there. "
          "It may be the top of a volume: lost+found doesn't count as content.")
      .optional_argument("FILE", "snapshot, db file, data directory or archive", &to.snapshot,
                         tool::Hint::kFile)
      .option("--data-dir", "DIR", "directory to make; NAME.etcd if not given", &to.data_dir,
              tool::Hint::kFolder)
      .option("--wal-dir", "DIR", "directory of the log, if apart", &to.wal_dir,
              tool::Hint::kFolder)
      .option("--name", "NAME", "this member's name", &to.name)
      .option("--initial-cluster", "NAME=URL,...",
              "all members; NAME=http://localhost:2380 if not given", &to.initial_cluster)
      .option("--initial-cluster-token", "TOKEN", "goes into the ids of members and cluster",
              &to.initial_cluster_token)
      .option("--initial-advertise-peer-urls", "URLS",
              "this member's peer URLs, as --initial-cluster has them", &to.advertise_peer_urls)
      .flag("--skip-hash-check", "take a snapshot without SHA-256, or with a wrong one",
            &to.skip_hash_check)
      .option("--bump-revision", "N",
              "raise the newest revision by N, so that no client meets a revision twice",
              &to.bump_revision)
      .flag("--mark-compacted", "count all up to the bumped revision as compacted",
            &to.mark_compacted)
      .option("--initial-memory-map-size", "BYTES", "taken for etcdutl's sake, of no effect",
              &args->memory_map_size)
      .option(
          "--timeout", "TIME",
          "wait that long for a process that writes to FILE; without it FILE is refused at once",
          &args->timeout)
      .flag("--dry-run", "check flags and directories, show the ids, make nothing", &args->dry_run)
      .example("A cluster of one:", "snapctl restore backup.db --data-dir /var/lib/etcd/default")
      .example("One of three members:",
               "snapctl restore backup.db --name n1 --data-dir n1.etcd --initial-cluster "
               "n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380 "
               "--initial-advertise-peer-urls http://10.0.0.1:2380")
      .example("Without surprising those who watch:",
               "snapctl restore backup.db --bump-revision 1000000000 --mark-compacted")
      .run([&session, args](tool::Console& c) { return restore(session, *args, c); });
  add_archive_flags(command, *args);
  return args;
}

}  // namespace truss::snapctl
