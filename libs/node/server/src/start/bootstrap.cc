#include "start/bootstrap.h"

#include <algorithm>
#include <cerrno>

#include "start/force_new_cluster.h"
#include "start/joining.h"
#include "truss/apply/database_membership.h"
#include "truss/cluster/member_json.h"
#include "truss/cluster/membership.h"
#include "truss/common/check.h"
#include "truss/common/join.h"
#include "truss/common/rename_over.h"
#include "truss/raft/codec.h"
#include "truss/recovery/lost_commit.h"
#include "truss/recovery/lost_data.h"
#include "truss/recovery/quarantine.h"
#include "truss/recovery/recovery.h"
#include "truss/recovery/wal_location.h"
#include "truss/snap/snap_file.h"
#include "truss/snap/snapshotter.h"
#include "truss/wal/log_reader.h"
#include "truss/wal/maintenance.h"
#include "truss/wal/segment.h"
#include "truss/wal/sync_record.h"
#include "truss/wal/takeover.h"

/// Opens the data directory when the server starts. open_data_dir() takes one of three paths:
/// - found() founds (bootstraps) a new cluster in a vacant directory, which holds no member's data.
/// - join() prepares a vacant directory for a member that was added to an existing cluster.
/// - reopen() opens an existing directory, after recover_and_start() has inspected and repaired it.
namespace truss::server {
namespace {

wal::Options wal_options(const Config& config, CompatLevel level, Executor& allocator) {
  wal::Options options;
  options.segment_bytes = config.wal_segment_bytes;
  options.limits = read_limits(config, level);
  options.sync = !config.unsafe_no_fsync;
  options.allocator = &allocator;
  options.sync_record = false;  // A refused start must keep the old one; see record_wal_origin().
  return options;
}

bool is_directory(FileSystem& files, const std::string& path) {
  const auto info = files.stat(path);
  return info && info->directory;
}

/// Returns whether the temporary WAL directory `tmp` holds readable entries. If it holds none, a
/// power failure interrupted the first start, which can safely be repeated.
Result<bool> has_entries(FileSystem& files, const std::string& tmp) {
  TRUSS_ASSIGN(const auto names, files.list(tmp));
  for (const std::string& name : names) {
    const std::string path = join_path(tmp, name);
    TRUSS_ASSIGN(const auto file, files.open(path, {}));
    wal::LogReader reader({{path, file.get()}});
    wal::Record record;
    for (auto more = reader.next(record); more && *more; more = reader.next(record)) {
      if (record.type == wal::RecordType::kEntry) return true;
    }
  }
  return false;
}

/// etcd creates its database before it checks its flags, so a failed first start leaves one behind.
bool is_unused_database(const DataDir& dir, FileSystem& files) {
  if (wal::read_sync_record(files, dir.wal) || has_wal_location(dir, files)) return false;
  if (const auto file = files.stat(dir.db); file && file->size == 0) return true;
  const auto db = read_db_summary(files, dir.db);
  return db && db->meta.consistent_index == 0 && db->membership.members.empty();
}

/// Returns whether the directory is missing, or has neither a WAL nor a used database.
/// Errors: kFailedPrecondition if the directory appears to be partly created.
Result<bool> is_vacant(const DataDir& dir, FileSystem& files) {
  for (const std::string& path : {dir.data, dir.member, dir.snap, dir.wal}) {
    if (exists(files, path) && !is_directory(files, path)) {
      return fail(Code::kFailedPrecondition,
                  path + ": is not a directory; move it elsewhere or choose another --data-dir");
    }
  }
  if (wal::has_wal(files, dir.wal)) return false;
  // A WAL that cannot be listed is not a lost WAL.
  if (const auto names = files.list(dir.wal);
      !names && names.error().code == Code::kPermissionDenied) {
    return fail(Code::kPermissionDenied,
                names.error().message + "; check the owner and the mode of the directory");
  }
  const std::string tmp = dir.wal + ".tmp";
  if (is_directory(files, tmp)) {
    TRUSS_ASSIGN(const bool has_data, has_entries(files, tmp));
    if (has_data) {
      return fail(Code::kFailedPrecondition,
                  tmp +
                      ": the data directory was left half-created, but this temporary WAL "
                      "directory contains entries; if it is this member's WAL, rename it to " +
                      dir.wal +
                      "; otherwise move it out of the data directory and keep it until the cluster "
                      "is healthy");
    }
  }
  return !exists(files, dir.db) || is_unused_database(dir, files);
}

/// Creates `path` and its missing parents. Each new name is durable on return.
Result<> make_durable_dirs(FileSystem& files, const std::string& path) {
  const std::string parent = parent_path(path);
  if (exists(files, path)) {
    // An earlier start may have been killed before it synced a new directory. Only EIO is an error,
    // because the parent of a directory that an operator has created need not be readable.
    const auto names = files.list(path);
    const auto synced =
        parent != path && names && names->empty() ? files.sync_dir(parent) : Result<>();
    return !synced && synced.error().sys_errno == EIO ? synced : Result<>();
  }
  if (parent != path) TRUSS_TRY(make_durable_dirs(files, parent));
  TRUSS_TRY(files.make_dir(path, 0700));
  return files.sync_dir(parent);
}

/// Warns of existing directories that other users may read. Source: fileutil.CheckDirPermission.
void check_modes(const DataDir& dir, FileSystem& files, Logger& logger) {
  for (const std::string& path : {dir.data, dir.member, dir.snap}) {
    const auto info = files.stat(path);
    if (!info || !info->directory || (info->mode & 0077) == 0) continue;
    const std::string text =
        "directory \"" + path +
        "\" is accessible to other users; run `chmod 700` on it to protect the data";
    logger.warn("check file permission", {{"error", text}});
  }
}

Result<const Member*> find_self(const Config& config, const std::vector<Member>& members) {
  for (const Member& member : members) {
    if (member.name == config.name) return &member;
  }
  return fail(Code::kInvalidArgument, "couldn't find local name \"" + config.name +
                                          "\" in the initial cluster configuration");
}

void write_founding_entries(const std::vector<Member>& members, Opened& opened) {
  opened.entries = cluster::founding_entries(members);
  opened.hard_state = {raft::Term{1}, raft::kNoNode, raft::Index{members.size()}};
  opened.wal->save(opened.hard_state, opened.entries);
}

/// Returns the URLs in `list` that `others` lacks, each with `prefix`, separated by commas.
std::string missing(std::vector<std::string> list, const std::vector<std::string>& others,
                    const std::string& prefix) {
  std::erase_if(list, [&](const std::string& url) { return std::ranges::count(others, url) > 0; });
  return join_words(list, ",", [&](const std::string& url) { return prefix + url; });
}

/// Source: config.ServerConfig.advertiseMatchesCluster.
Result<> check_advertised(const Config& config, const std::vector<std::string>& initial,
                          ClusterInquiry& inquiry) {
  const auto& advertised = config.advertise_peer_urls;
  if (inquiry.same_urls(advertised, initial)) return {};
  const std::string unadvertised = missing(initial, advertised, config.name + "=");
  if (!unadvertised.empty()) {
    return fail(Code::kInvalidArgument, "--initial-cluster has " + unadvertised +
                                            " but missing from --initial-advertise-peer-urls=" +
                                            missing(advertised, {}, ""));
  }
  return fail(Code::kInvalidArgument, "--initial-advertise-peer-urls has " +
                                          missing(advertised, initial, "") +
                                          " but missing from --initial-cluster=" +
                                          cluster::initial_cluster_text({{config.name, initial}}));
}

/// Creates the directories and the WAL of the member whose IDs and level are set in `opened`.
Result<> make_directory(const Config& config, FileSystem& files, Process& process,
                        Executor& allocator, Opened& opened) {
  opened.fresh = true;
  // These markers describe a WAL that is gone.
  TRUSS_TRY(clear_lost_data(files, config));
  TRUSS_TRY(clear_lost_commit(files, opened.dir));
  TRUSS_TRY(make_durable_dirs(files, opened.dir.snap));
  TRUSS_TRY(make_durable_dirs(files, parent_path(opened.dir.wal)));
  TRUSS_ASSIGN(opened.wal,
               wal::Wal::create(files, process, opened.dir.wal,
                                wal::encode_identity({opened.self, opened.cluster.value()}),
                                wal_options(config, opened.level, allocator)));
  return {};
}

/// A member that has lost its WAL and its database must not begin again with an empty store.
Result<> check_no_remains(const DataDir& dir, FileSystem& files) {
  const auto names = files.list(dir.snap).value_or(std::vector<std::string>());
  const auto is_snap_file = [](const std::string& name) { return name.ends_with(".snap"); };
  if (!has_wal_location(dir, files) && std::ranges::none_of(names, is_snap_file)) return {};
  return fail(Code::kFailedPrecondition,
              dir.member +
                  ": the WAL and the database are missing, but other files show that a member has "
                  "run here; check --wal-dir and the mounted volumes. If the data is lost, start "
                  "this member with --rejoin while the rest of its cluster is running, or restore "
                  "a backup. To start a new, empty cluster, remove this directory");
}

Result<Opened> found(const DataDir& dir, const Config& config, ClusterInquiry& inquiry,
                     FileSystem& files, Process& process, Executor& allocator) {
  TRUSS_ASSIGN(const auto members, initial_members(config, inquiry));
  TRUSS_ASSIGN(const Member* self, find_self(config, members));
  TRUSS_TRY(check_not_bootstrapped(config, members, inquiry));
  TRUSS_TRY(check_no_remains(dir, files));
  Opened opened{.dir = dir, .level = config.compat.value_or(kDefaultLevel)};
  opened.self = self->id;
  opened.cluster = cluster_id(members);
  TRUSS_TRY(make_directory(config, files, process, allocator, opened));
  write_founding_entries(members, opened);
  return opened;
}

Result<Opened> join(const DataDir& dir, const Config& config, ClusterInquiry& inquiry,
                    FileSystem& files, Process& process, Executor& allocator) {
  TRUSS_ASSIGN(Joining joining, join_cluster(config, inquiry));
  Opened opened{.dir = dir, .level = joining.level};
  opened.self = joining.self;
  opened.cluster = joining.cluster;
  opened.fetched = std::move(joining.members);
  TRUSS_TRY(make_directory(config, files, process, allocator, opened));
  return opened;
}

/// Completes a bootstrap that was interrupted after it had created the WAL, but before it wrote the
/// first entries. The IDs must match the flags, because an empty WAL may also belong to a member
/// that has joined and has received no entry yet.
Result<> resume_bootstrap(const Config& config, ClusterInquiry& inquiry, Opened& opened) {
  const bool empty = opened.entries.empty() && opened.hard_state.empty() && !opened.snapshot;
  if (!empty || !config.new_cluster) return {};
  TRUSS_ASSIGN(const auto members, initial_members(config, inquiry));
  const bool ids_match = cluster_id(members) == opened.cluster &&
                         std::any_of(members.begin(), members.end(),
                                     [&](const auto& m) { return m.id == opened.self; });
  if (ids_match) write_founding_entries(members, opened);
  return {};
}

/// Returns the index of the newest database received from a leader, or zero if there is none.
raft::Index newest_received(const DataDir& dir, FileSystem& files) {
  raft::Index newest;
  for (const std::string& name : files.list(dir.snap).value_or(std::vector<std::string>())) {
    newest = std::max(newest, snap::parse_snap_db_file_name(name).value_or(raft::Index()));
  }
  return newest;
}

/// Sets unreadable `.snap` files aside, and removes the files that an interrupted run has left.
void tidy(const DataDir& dir, raft::Index from, FileSystem& files, Logger& logger) {
  snap::Snapshotter snapshotter(files, logger, dir.snap);
  (void)snapshotter.load_newest();
  auto done = snapshotter.remove_orphans();
  // A crash can prevent or undo the removal of a database that a newer one has superseded. Raft
  // needs none of them after a start, but the newest may be the cluster's last copy.
  if (done) done = snapshotter.release_databases(std::max(from, newest_received(dir, files)));
  if (!done)
    logger.warn("failed to remove leftover snapshot files", {{"error", done.error().message}});
}

/// examine() has checked that the WAL contains all applied entries.
void raise_commit(std::uint64_t applied, wal::ReadResult& log, Logger& logger) {
  const raft::Index stored = log.hard_state.commit;
  if (!wal::commit_applied(log, raft::Index(applied))) return;
  logger.info("raising the WAL's commit index to the index that the database has already applied",
              {{"commit", stored.value()}, {"consistent-index", applied}});
}

/// Loads the membership at the snapshot. Without v2 data, the membership is known only at the
/// database's consistent index, so the snapshot moves there. examine() has checked that the WAL
/// reaches that index.
Result<> load_membership(const DbSummary& db, Opened& opened, Logger& logger) {
  if (!opened.snapshot) return {};
  if (!opened.snapshot->data.empty()) {
    TRUSS_ASSIGN(opened.membership,
                 snap::parse_v2_store(opened.snapshot->data.view(), snap::V2Keys::kIgnore));
    return {};
  }
  raft::SnapshotMetadata& snapshot = opened.snapshot->metadata;
  logger.info(
      "the newest snapshot has no usable .snap file; reading the members from the database",
      {{"snapshot-index", snapshot.index.value()}, {"consistent-index", db.meta.consistent_index}});
  opened.membership = membership_of(db);
  snapshot.conf_state = cluster::conf_state_of(opened.membership.members);
  snapshot.index = raft::Index(db.meta.consistent_index);
  std::vector<raft::Entry>& entries = opened.entries;
  const auto unapplied = std::ranges::upper_bound(entries, snapshot.index, {}, &raft::Entry::index);
  if (unapplied != entries.begin()) snapshot.term = std::prev(unapplied)->term;
  entries.erase(entries.begin(), unapplied);
  return {};
}

/// Renames a received database to `db`, if a crash has prevented that. `received` may be empty.
Result<> put_in_place(const std::string& received, const DataDir& dir, FileSystem& files,
                      Logger& logger) {
  if (received.empty()) return {};
  logger.info("installing the snapshot database that was received before the last shutdown",
              {{"path", received}});
  TRUSS_TRY(rename_over(files, received, dir.db));
  return files.sync_dir(dir.snap);
}

/// Rolls the database back to its previous transaction if the newest one is corrupt.
Result<> heal_db(const OpenPlan& plan, const DataDir& dir, FileSystem& files, Logger& logger,
                 Quarantine quarantine) {
  if (!plan.root || plan.root->damage.empty() || !plan.received_db.empty()) return {};
  const std::string_view damage = plan.root->damage;
  if (!plan.root->older) {
    logger.warn(
        "the database's last transaction is corrupt and no earlier transaction is usable; starting "
        "with the corrupt database (see docs/guides/repair.md)",
        {{"path", std::string_view(dir.db)}, {"error", damage}});
    return {};
  }
  const std::string aside = dir.db + ".broken";
  TRUSS_TRY(bolt::go_back_to(*plan.root, files, dir.db, aside));
  quarantine.record_rollback();
  logger.warn(
      "the database's last transaction was corrupt; rolled back to the previous transaction and "
      "will recover the rest from the WAL",
      {{"path", std::string_view(dir.db)},
       {"error", damage},
       {"consistent-index", plan.db.meta.consistent_index},
       {"set-aside", std::string_view(aside)}});
  return {};
}

/// Syncs the WAL, and records its origin and location. A later start can then distinguish lost data
/// from a restored backup or a moved WAL. Failures are only logged, because a full disk must not
/// prevent this start. \param taken_over  another program, such as etcd, has written the database
/// last
void record_wal_origin(const Opened& opened, bool taken_over, const Environment& env) {
  opened.wal->record_syncs();
  for (const Result<>& recorded :
       {wal::mark_takeover(env.files, opened.dir.wal, taken_over),
        record_wal_location(opened.dir, {opened.self, opened.cluster.value()},
                            env.for_recovery())}) {
    if (recorded) continue;
    env.logger.warn("failed to record the location of the WAL",
                    {{"error", recorded.error().message}});
  }
}

/// Whether a leader that was deposed before the last repair can still have messages in flight.
bool was_just_repaired(const Config& config, const Environment& env) {
  Clock& clock = env.runtime.clock();
  const std::chrono::seconds repaired(Quarantine(env.files, clock, config).last_repair_seconds());
  return repaired.count() != 0 &&
         clock.wall().time_since_epoch() - repaired < std::chrono::hours(1);
}

/// Locks the WAL, and reads it unless the inspection has kept its contents.
Result<wal::OpenedWal> open_wal(const DataDir& dir, const Environment& env,
                                const wal::Options& options, OpenPlan& plan) {
  const raft::SnapshotMark from = plan.start();
  if (!plan.log) return wal::open_and_read(env.files, env.process, dir.wal, from, options);
  TRUSS_ASSIGN(auto writer, wal::Wal::open(env.files, env.process, dir.wal, from, options));
  TRUSS_TRY(writer->resume_after(*plan.log));
  return wal::OpenedWal{std::move(writer), *std::move(plan.log)};
}

/// \param force  make this member the only one of its cluster
Result<Opened> reopen(OpenPlan plan, bool force, const Config& config, ClusterInquiry& inquiry,
                      const Environment& env, Executor& allocator) {
  const DataDir dir = config.dir();
  FileSystem& files = env.files;
  Logger& logger = env.logger;
  TRUSS_ASSIGN(const auto loss, load_lost_data(files, config));
  // This member has joined but received no entry yet, so only the cluster knows its level.
  if (!plan.level_known && !config.new_cluster) {
    plan.level = ask_level(config, inquiry).value_or(plan.level);
  }
  Opened opened{.dir = dir, .level = plan.level};
  opened.loss = loss;
  // After a corruption of the WAL, the intact entries that followed the lost ones (the stranded
  // entries) were saved next to the marker file that records the loss.
  if (loss && loss->is_exact())
    opened.stranded = load_stranded_entries(files, config, loss->required_end);
  opened.self = plan.identity.node_id;
  opened.cluster = ClusterId(plan.identity.cluster_id);
  const raft::SnapshotMark from = plan.start();
  TRUSS_ASSIGN(wal::OpenedWal log,
               open_wal(dir, env, wal_options(config, opened.level, allocator), plan));
  opened.snapshot = std::move(plan.snapshot);
  opened.wal_skipped_to = plan.wal_skipped_to;
  for (const std::string& finding : log.contents.report.findings) {
    logger.warn("found an anomaly in the WAL; check the directory with `walctl fsck`",
                {{"finding", std::string_view(finding)}});
  }
  if (log.repaired) logger.info("repaired WAL", {{"path", std::string_view(dir.wal)}});
  opened.wal = std::move(log.wal);
  opened.commit_is_inferred =
      plan.db.meta.consistent_index > log.contents.hard_state.commit.value() ||
      was_just_repaired(config, env);
  raise_commit(plan.db.meta.consistent_index, log.contents, logger);
  opened.hard_state = log.contents.hard_state;
  opened.entries = std::move(log.contents.entries);
  TRUSS_TRY(load_membership(plan.db, opened, logger));
  if (!plan.db_exists && !opened.entries.empty()) {
    logger.warn("the database is missing; rebuilding it from the WAL",
                {{"path", std::string_view(dir.db)}});
  }
  TRUSS_TRY(make_durable_dirs(files, dir.snap));
  TRUSS_TRY(heal_db(plan, dir, files, logger, {files, env.runtime.clock(), config}));
  if (plan.root && !plan.root->older && plan.received_db.empty()) {
    opened.db_root = std::move(plan.root);
  }
  TRUSS_CHECK(plan.db.meta.consistent_index <= opened.hard_state.commit.value(),
              "an applied entry would not count as committed");
  TRUSS_TRY(put_in_place(plan.received_db, dir, files, logger));
  tidy(dir, from.index, files, logger);
  TRUSS_TRY(resume_bootstrap(config, inquiry, opened));
  if (force) {
    TRUSS_TRY(force_new_cluster(config, env, wal_options(config, opened.level, allocator), opened));
    // The operator has chosen this member's data, and there is no leader left to catch up with.
    opened.loss.reset();
    TRUSS_TRY(clear_lost_data(files, config));
  }
  // With this marker, the recovery table allows a start only after an operator has chosen a side.
  TRUSS_TRY(clear_lost_commit(files, dir));
  record_wal_origin(opened, plan.db.foreign, env);
  return opened;
}

}  // namespace

Result<std::vector<Member>> initial_members(const Config& config, ClusterInquiry& inquiry) {
  TRUSS_ASSIGN(std::vector<Member> members, configured_members(config));
  TRUSS_ASSIGN(const Member* self, find_self(config, members));
  TRUSS_TRY(check_advertised(config, self->peer_urls, inquiry));
  return members;
}

Result<Opened> open_data_dir(const Config& config, ClusterInquiry& inquiry, const Environment& env,
                             Executor& allocator, PeerRpcService& peer_rpc,
                             const std::function<Result<>(const Opened&)>& load) {
  const DataDir dir = config.dir();
  TRUSS_ASSIGN(const bool vacant, is_vacant(dir, env.files));
  const bool bumps = config.bumps_revision();
  if (vacant && bumps) {
    return fail(Code::kFailedPrecondition,
                dir.data +
                    ": --bump-revision needs the data of a member, but this directory has none; "
                    "check --data-dir and the mounted volumes");
  }
  check_modes(dir, env.files, env.logger);
  if (vacant) {
    const auto create = config.new_cluster ? found : join;
    TRUSS_ASSIGN(Opened opened, create(dir, config, inquiry, env.files, env.process, allocator));
    record_wal_origin(opened, false, env);
    TRUSS_TRY(load(opened));
    return opened;
  }
  const Services services = env.for_recovery();
  // --bump-revision rewrites the database and the WAL. The directory is therefore opened once for
  // that, and again for the start.
  const auto bump = [&](OpenPlan plan) -> Result<> {
    TRUSS_ASSIGN(Opened opened, reopen(std::move(plan), true, config, inquiry, env, allocator));
    return bump_forced_cluster(config, env, std::move(opened));
  };
  if (bumps) TRUSS_TRY(recover_and_start(config, services, peer_rpc, {bump}));

  std::optional<Opened> result;
  const auto open = [&](OpenPlan plan) -> Result<> {
    const bool force = config.force_new_cluster && !bumps;
    TRUSS_ASSIGN(result, reopen(std::move(plan), force, config, inquiry, env, allocator));
    return {};
  };
  const auto load_result = [&] {
    Result<> loaded = load(*result);
    if (!loaded) result.reset();
    return loaded;
  };
  TRUSS_TRY(recover_and_start(config, services, peer_rpc, {open, load_result}));
  return *std::move(result);
}

}  // namespace truss::server
