// The command restore, which creates a member's data directory from a snapshot or an archive.
#include "truss/snaptool/restore.h"

#include <algorithm>
#include <list>
#include <ostream>
#include <utility>

#include "archive_options.h"
#include "replayed_source.h"
#include "session.h"
#include "sources.h"
#include "truss/cluster/member.h"
#include "truss/cluster/recovery_rule.h"
#include "truss/common/log.h"
#include "truss/common/own_files.h"
#include "truss/datadir/data_dir.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/next.h"
#include "truss/tool/report.h"
#include "truss/tool/size_option.h"
#include "truss/tool/unfinished.h"
#include "truss/waltool/revision_options.h"

namespace truss::snapctl {
namespace {

constexpr Duration kPollInterval = std::chrono::milliseconds(100);

struct RestoreArguments {
  snaptool::RestoreOptions options;
  cluster::RevisionFlags revisions;
  std::string timeout;
  std::uint64_t memory_map_size = 0;
  bool dry_run = false;
  // For an archive.
  std::string from;
  std::string at;
  std::int64_t revision = 0;
  bool all_members = false;
  ArchiveOptions place;
};

/// The finished directories of --all-members. A failure or an interruption removes them, so that
/// the same command can be repeated.
class CreatedDirectories {
 public:
  void add(const std::string& path) {
    paths_.push_back(path);
    unfinished_.emplace_back(path);
  }
  void remove(FileSystem& files) const {
    for (const std::string& path : paths_) (void)remove_own_directory(files, path);
  }

 private:
  std::vector<std::string> paths_;
  std::list<tool::Unfinished> unfinished_;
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
        .add("compacted", "compactRevision", compaction_cell(made.compact_revision));
  }
  if (dry_run) record.show("dry run", "nothing was created");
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

void announce_bump(std::uint64_t bump, tool::Console& console) {
  if (bump > 0) console.err << "snapctl: " << cluster::revision_bump_notice(bump) << "\n";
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

Result<std::vector<snaptool::RestoreOptions>> selected_members(const RestoreArguments& args,
                                                               std::uint64_t bump) {
  snaptool::RestoreOptions options = args.options;
  options.bump_revision = bump;
  options.mark_compacted = bump > 0;
  if (args.all_members) return snaptool::each_member(options);
  return std::vector{options};
}

/// Only a file that keeps its revisions gets the IDs that etcdutl gives it.
snaptool::RestoreOptions with_source(snaptool::RestoreOptions member,
                                     const ReplayedSource& source) {
  member.snapshot = source.path();
  // Like the member's own database, a file that stands in for it has no SHA-256 trailer.
  member.skip_hash_check |= source.is_leaders_database();
  member.replay = source.replay();
  member.ids_from_content = member.bump_revision > 0 || source.has_wal();
  if (source.has_wal()) {
    member.initial_cluster_token =
        cluster::recovery_token(member.initial_cluster_token, {source.wal_fingerprint()});
  }
  return member;
}

Result<snaptool::Restored> restore_member(Session& session, const RestoreArguments& args,
                                          const snaptool::RestoreOptions& member,
                                          tool::Console& console) {
  Bar bar(session, console, args.dry_run ? "checking" : "restoring");
  if (args.dry_run) {
    const std::string scratch = args.place.host(session).scratch_path();
    return snaptool::preview_restore(session.files, member, scratch, bar.sink())
        .transform_error(
            [&](const Error& error) { return about_scratch(session, error, scratch); });
  }
  SystemProcess process;
  const auto logger = make_json_logger(LogLevel::kError, {"stderr"});
  return snaptool::restore(session.files, process, *logger, member, bar.sink());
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

Result<> check_destinations(const Session& session, const RestoreArguments& args,
                            const std::vector<snaptool::RestoreOptions>& members) {
  for (const snaptool::RestoreOptions& member : members) {
    auto plan = plan_member(session, member);
    if (!plan && plan.error().code == Code::kAlreadyExists && args.all_members) {
      const std::string& parent = args.options.data_dir;
      plan.error().suggestion = tool::suggest(tool::typed_with(
          {"--data-dir", parent.empty() ? "restored" : tool::beside(parent, ".new")}));
    }
    if (!plan) return Unexpected(plan.error());
    if (args.dry_run) TRUSS_TRY(snaptool::check_writable(session.files, *plan));
  }
  return {};
}

Result<> restore_file(Session& session, const RestoreArguments& args, ReplayedSource& source,
                      tool::Console& console) {
  TRUSS_ASSIGN(const std::uint64_t bump, waltool::chosen_bump(args.revisions));
  TRUSS_ASSIGN(const auto members, selected_members(args, bump));
  TRUSS_TRY(check_destinations(session, args, members));
  TRUSS_TRY(wait_for_file(session, args));
  const std::string& name = args.options.snapshot;
  const auto about_source = [&](const Error& error) {
    return about_file(session.files, error,
                      snaptool::db_path_of(session.files, name).value_or(name));
  };
  TRUSS_TRY(source.plan("").transform_error(about_source));
  TRUSS_TRY(source.check_last_commit());
  std::vector<snaptool::Restored> restored;
  for (const snaptool::RestoreOptions& member : members) {
    TRUSS_ASSIGN(snaptool::Restored made,
                 restore_member(session, args, with_source(member, source), console)
                     .transform_error(about_source));
    if (!restored.empty() && made.plan.cluster != restored.front().plan.cluster)
      return fail(Code::kFailedPrecondition, name + " changed during the restore; try again");
    restored.push_back(std::move(made));
  }
  source.warn();
  announce_bump(bump, console);
  for (const snaptool::Restored& made : restored) {
    tool::Record record = record_of(made, args.dry_run);
    source.add_to(record);
    add_damage(session, record);
    if (&made != &restored.front() && !session.json()) console.out << "\n";
    console.out << record.render(session.format());
    warn_about_member(made, console);
  }
  return {};
}

/// Warns if the flags make the new cluster continue below a revision that the archive has seen.
void warn_of_archived_revisions(const RestoreArguments& args, const archive::Catalog& catalog,
                                std::int64_t restored, tool::Console& console) {
  const std::uint64_t bump = args.revisions.bump;
  if (!args.revisions.keep && bump == 0) return;
  std::int64_t highest = restored;
  for (const archive::Span& span : catalog.spans) highest = std::max(highest, span.end.revision);
  if (bump > static_cast<std::uint64_t>(highest - restored)) return;
  console.err << "snapctl: clients may have seen revision " << highest
              << " or later ones, and new writes can reuse those revisions; restore without "
              << (args.revisions.keep ? "--keep-revisions" : "--bump-revision")
              << ", or restart all clients that cache keys\n";
}

Result<archive::Restored> run_archive_restore(Session& session, const RestoreArguments& args,
                                              const archive::Point& point, tool::Console& console) {
  TRUSS_TRY(waltool::chosen_bump(args.revisions));
  archive::RestoreOptions options{point, {}, args.revisions.keep, args.dry_run};
  options.allow_outdated_auth = args.place.allow_outdated_auth;
  // The archive chooses the default bump, because it knows revisions after the restored one.
  TRUSS_ASSIGN(options.members, selected_members(args, args.revisions.bump));
  TRUSS_ASSIGN(const archive::Archive from,
               args.place.open(session, args.options.snapshot, console));
  TRUSS_TRY(check_destinations(session, args, options.members));
  SystemProcess process;
  const auto logger = make_json_logger(LogLevel::kError, {"stderr"});
  Bar bar(session, console, "restoring");
  TRUSS_ASSIGN(auto made, archive::restore(from, process, *logger, options, bar.sink()));
  if (const std::int64_t bump = made.members.front().revision - made.moment.revision; bump > 0)
    announce_bump(static_cast<std::uint64_t>(bump), console);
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
    tool::Record record = record_of(member, args.dry_run);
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

int restore_source(Session& session, RestoreArguments args, tool::Console& console) {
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

int restore(Session& session, RestoreArguments args, tool::Console& console) {
  CreatedDirectories created;
  if (args.all_members)
    args.options.on_created = [&created](const std::string& path) { created.add(path); };
  const int code = restore_source(session, std::move(args), console);
  // kFoundWrong reports a complete restore from a damaged source.
  if (code != tool::kFine && code != tool::kFoundWrong) created.remove(session.files);
  return code;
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
      .example("Restore the state of ten minutes ago:",
               "snapctl restore --from /mnt/backup/etcd --at '10m ago' --data-dir default.etcd");
  args.place.add_to(command.add(args.place.outdated_auth_option()));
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
          "it is complete and synced to disk. If --all-members fails, it removes the directories "
          "that it has finished.")
      .describe(
          "The revision is raised, and the earlier revisions are marked as compacted, so that "
          "clients such as Kubernetes reload their data. The IDs of the cluster and its members "
          "depend on the restored data, so members that were restored from different snapshots "
          "reject each other. Only a snapshot that is restored with --keep-revisions gets the IDs "
          "that etcdutl assigns, so use one tool for all members. If you restore the same data "
          "again, choose a new --initial-cluster-token and a larger --bump-revision.")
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
      .add(tool::size_option("--initial-memory-map-size", "BYTES",
                             "accepted for compatibility with etcdutl; has no effect",
                             &args->memory_map_size))
      .option("--timeout", "TIME",
              "if another process is still writing the snapshot file, wait up to this long "
              "(default: fail immediately)",
              &args->timeout)
      .flag("--dry-run",
            "check the flags, the directories and the source, and show what would be restored, "
            "without creating any file",
            &args->dry_run)
      .advanced("--initial-memory-map-size,--timeout")
      .ignores("--initial-memory-map-size", "in Truss")
      .ignores_with("--name,--initial-advertise-peer-urls", "--all-members")
      .example("Restore a single-member cluster:",
               "snapctl restore backup.db --data-dir /var/lib/etcd/default")
      .example("Restore three members, into restored/n1.etcd and so on:",
               "snapctl restore backup.db --all-members --data-dir restored --initial-cluster "
               "n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380")
      .run([&session, args](tool::Console& c) { return restore(session, *args, c); });
  waltool::add_revision_options(command, args->revisions);
  add_archive_flags(command, *args);
  return args;
}

}  // namespace truss::snapctl
