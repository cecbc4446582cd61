#include "truss/snaptool/restore.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>

#include "restore_db.h"
#include "truss/cluster/member_json.h"
#include "truss/cluster/membership.h"
#include "truss/common/own_files.h"
#include "truss/datadir/data_dir.h"
#include "truss/raft/codec.h"
#include "truss/snap/snapshotter.h"
#include "truss/snap/v2_store.h"
#include "truss/snaptool/scratch_database.h"
#include "truss/snaptool/temporary_name.h"
#include "truss/tool/names.h"
#include "truss/tool/unfinished.h"
#include "truss/tool/unlocked_files.h"
#include "truss/wal/log_reader.h"
#include "truss/wal/segment.h"
#include "truss/wal/wal.h"

// A member's directory around a restored db.
namespace truss::snaptool {
namespace {

constexpr const char* kPart = ".restoring";

raft::Snapshot founding_snapshot(const RestorePlan& plan) {
  raft::Snapshot snapshot;
  snap::V2Membership membership;
  for (const cluster::Member& member : plan.members) {
    snapshot.metadata.conf_state.voters.push_back(member.id);
    membership.members.push_back({member.id, member.peer_urls, false, {}, {}});
  }
  snapshot.metadata.index = raft::Index{plan.members.size()};
  snapshot.metadata.term = raft::Term{1};
  snapshot.data = SharedBytes::copy(snap::write_v2_store(membership));
  return snapshot;
}

/// `path`, or the nearest folder above it that is there.
std::string nearest_existing(FileSystem& fs, std::string path) {
  while (!exists(fs, path) && parent_path(path) != path) path = parent_path(path);
  return path;
}

/// Where things are made before they are moved to where the plan has them. A directory
/// that is there may be the top of a volume: it stays, and they are made inside it.
struct StagingDirs {
  StagingDirs(FileSystem& fs, const RestorePlan& plan)
      : data_base(nearest_existing(fs, plan.data_dir)),
        wal_base(nearest_existing(fs, plan.wal_dir)),
        data_dir_exists(data_base == plan.data_dir),
        wal_dir_exists(wal_base == plan.wal_dir),
        own_wal_dir(data_dir_exists ? !plan.wal_subdirectory.starts_with("member/")
                                    : plan.wal_subdirectory.empty()),
        root(data_dir_exists ? datadir::DataDir::at(plan.data_dir).member + kPart
                             : plan.data_dir + kPart),
        member(data_dir_exists ? root : datadir::DataDir::at(root).member),
        snap(datadir::DataDir::in_member(member).snap),
        wal(own_wal_dir       ? plan.wal_dir + (wal_dir_exists ? "/wal" : "") + kPart
            : data_dir_exists ? root + plan.wal_subdirectory.substr(plan.wal_subdirectory.find('/'))
                              : join_path(root, plan.wal_subdirectory)),
        target(data_dir_exists ? datadir::DataDir::at(plan.data_dir).member : plan.data_dir) {}

  Result<> clear(FileSystem& fs) const {
    TRUSS_TRY(remove_own_directory(fs, root));
    return own_wal_dir ? remove_own_directory(fs, wal) : Result<>();
  }

  std::string data_base;  ///< what was there of the two paths
  std::string wal_base;
  bool data_dir_exists;
  bool wal_dir_exists;
  bool own_wal_dir;    ///< The WAL is not below `target`, so it is moved separately.
  std::string root;    ///< renamed to `target` last
  std::string member;  ///< root, or the folder `member` in it
  std::string snap;
  std::string wal;
  std::string target;
};

Result<> write_log(FileSystem& fs, Process& process, Logger& log, const RestorePlan& plan,
                   const StagingDirs& staging) {
  const raft::Snapshot snapshot = founding_snapshot(plan);
  if (parent_path(staging.wal) != staging.member)
    TRUSS_TRY(make_dirs(fs, parent_path(staging.wal)));
  // A sync record would say that a member has run in this directory.
  TRUSS_ASSIGN(auto wal, wal::Wal::create(fs, process, staging.wal,
                                          wal::encode_identity({plan.self, plan.cluster.value()}),
                                          {.sync_record = false}));
  // The vote goes to the smallest id, as etcd's own restore has it.
  wal->save({raft::Term{1}, plan.members.front().id, snapshot.metadata.index},
            cluster::founding_entries(plan.members));
  snap::Snapshotter snapshotter(fs, log, staging.snap);
  TRUSS_TRY(snapshotter.save(snapshot));
  wal->save_snapshot({snapshot.metadata.index, snapshot.metadata.term},
                     &snapshot.metadata.conf_state);
  wal->close();
  return {};
}

/// Gives `folder`, its files and the folders between it and `base` the owner of `like`.
Result<> hand_over(tool::Names& names, const std::string& like, std::string folder,
                   const std::string& base) {
  // Caution: `..` leads to folders that were there before, whose owners stay.
  const std::size_t above = base == "." && !folder.starts_with("./") ? 0 : base.size();
  for (; folder.size() > above && folder != "."; folder = parent_path(folder)) {
    TRUSS_TRY(names.keep_owner(like, folder));
    if (folder.ends_with(kPart) && folder.find("/../", above) != std::string::npos) break;
  }
  return {};
}

Result<> keep_owners(tool::Names& names, const StagingDirs& staging) {
  const std::string& owner_of_log = staging.wal_dir_exists ? staging.wal_base : staging.data_base;
  TRUSS_TRY(hand_over(names, owner_of_log, staging.wal,
                      staging.own_wal_dir ? staging.wal_base : staging.data_base));
  return hand_over(names, staging.data_base, staging.snap, staging.data_base);
}

Result<> move_log(FileSystem& fs, const RestorePlan& plan, const StagingDirs& staging) {
  if (!staging.wal_dir_exists) {
    TRUSS_TRY(fs.rename(staging.wal, plan.wal_dir));
    return fs.sync_dir(parent_path(plan.wal_dir));
  }
  const std::string segment = wal::SegmentName().file_name();  // a new log has only this
  TRUSS_TRY(fs.rename(join_path(staging.wal, segment), join_path(plan.wal_dir, segment)));
  TRUSS_TRY(remove_own_directory(fs, staging.wal));
  return fs.sync_dir(plan.wal_dir);
}

Result<> move_into_place(FileSystem& fs, const RestorePlan& plan, const StagingDirs& staging) {
  const tool::InterruptGuard steps;
  TRUSS_TRY(fs.sync_dir(staging.snap));
  TRUSS_TRY(fs.sync_dir(staging.member));
  TRUSS_TRY(fs.sync_dir(staging.root));
  if (staging.own_wal_dir) TRUSS_TRY(move_log(fs, plan, staging));
  TRUSS_TRY(fs.rename(staging.root, staging.target));
  return fs.sync_dir(parent_path(staging.target));
}

Result<SourceImage> write_replayed(FileSystem& fs, const RestoreOptions& options,
                                   const std::string& path, const Progress& progress) {
  TRUSS_ASSIGN(DbFile source, DbFile::open(fs, options.snapshot));
  SourceImage out;
  TRUSS_ASSIGN(out.hash, hash_image(fs, source));
  TRUSS_ASSIGN(const auto copy,
               ScratchDatabase::create(fs, source, path, ScratchDatabase::Use::kOutput,
                                       options.replay, progress));
  TRUSS_TRY(copy->file().sync());
  return out;
}

Result<SourceImage> make_db(FileSystem& fs, const RestoreOptions& options, const std::string& path,
                            const Progress& progress) {
  if (options.write_db) return options.write_db(path).transform([] { return SourceImage(); });
  return options.replay ? write_replayed(fs, options, path, progress)
                        : copy_image(fs, options, path, progress);
}

/// Blames the source for a corrupt copy, and the destination for all other staged files.
Error about_input(FileSystem& fs, Error error, const RestoreOptions& options,
                  const RestorePlan& plan, const StagingDirs& staging) {
  if (error.code == Code::kCorruption) {
    const std::string copy = datadir::DataDir::in_member(staging.member).db;
    error = without_temporary_name(fs, std::move(error), copy, options.snapshot);
  }
  const std::string first_segment = join_path(staging.wal, "0.tmp");
  error = without_temporary_name(fs, std::move(error), first_segment, plan.wal_dir);
  error = without_temporary_name(fs, std::move(error), staging.wal, plan.wal_dir);
  return without_temporary_name(fs, std::move(error), staging.root, staging.target);
}

Result<Restored> build(FileSystem& fs, Process& process, Logger& log, const RestoreOptions& options,
                       RestorePlan plan, const StagingDirs& staging, const Progress& progress) {
  // One by one: a root that an interruption has just removed must not come back.
  if (staging.member != staging.root) TRUSS_TRY(fs.make_dir(staging.member));
  TRUSS_TRY(fs.make_dir(staging.snap));
  const std::string db = datadir::DataDir::in_member(staging.member).db;
  TRUSS_ASSIGN(const SourceImage image, make_db(fs, options, db, progress));
  TRUSS_TRY(tie_to_content(plan, options, image.hash));
  // No other process uses the staging directories, so the file system need not support locks.
  tool::PrivateFiles staged(fs);
  TRUSS_ASSIGN(const EditedDb edited, edit_db(staged, process, options, plan, db, image.reached));
  TRUSS_TRY(write_log(staged, process, log, plan, staging));
  // Only root gives files away: whoever else restores below /tmp keeps them, and means to.
  const Result<> kept =
      options.names != nullptr ? keep_owners(*options.names, staging) : Result<>();
  TRUSS_TRY(move_into_place(fs, plan, staging));
  return Restored{std::move(plan), edited.revision, edited.compact_revision,
                  !kept && staging.data_dir_exists ? kept.error().message : ""};
}

Result<Restored> build_or_clear(FileSystem& fs, Process& process, Logger& log,
                                const RestoreOptions& options, RestorePlan plan,
                                const StagingDirs& staging, const Progress& progress) {
  TRUSS_TRY(make_dirs(fs, parent_path(staging.root)));
  TRUSS_ASSIGN(const auto root, tool::Unfinished::claimed(claim_new_directory, fs, staging.root));
  // On a disk of its own, the WAL of an interrupted run may have outlasted its root.
  if (const Result<> cleared = remove_own_directory(fs, staging.wal); !cleared) {
    (void)fs.remove(staging.root);
    return Unexpected(cleared.error());
  }
  const tool::Unfinished wal(staging.wal);
  auto restored = build(fs, process, log, options, std::move(plan), staging, progress);
  if (!restored) (void)staging.clear(fs);
  return restored;
}

}  // namespace

Result<Restored> restore(FileSystem& fs, Process& process, Logger& log,
                         const RestoreOptions& options, const Progress& progress) {
  TRUSS_ASSIGN(const RestorePlan plan, plan_restore(fs, options));
  if (!options.write_db) TRUSS_TRY(db_path_of(fs, options.snapshot));
  const StagingDirs staging(fs, plan);
  auto restored = build_or_clear(fs, process, log, options, plan, staging, progress);
  if (!restored) return Unexpected(about_input(fs, restored.error(), options, plan, staging));
  if (options.on_created) options.on_created(staging.target);
  return restored;
}

Result<> check_writable(FileSystem& fs, const RestorePlan& plan) {
  for (const std::string& dir : {plan.data_dir, plan.wal_dir}) {
    const std::string base = nearest_existing(fs, dir);
    if (::faccessat(AT_FDCWD, base.c_str(), W_OK | X_OK, AT_EACCESS) == 0) continue;
    const int error = errno;
    return fail_errno("cannot write " + dir, error);
  }
  return {};
}

Result<Restored> preview_restore(FileSystem& fs, const RestoreOptions& options,
                                 const std::string& scratch_path, const Progress& progress) {
  TRUSS_ASSIGN(RestorePlan plan, plan_restore(fs, options));
  TRUSS_ASSIGN(DbFile file, DbFile::open(fs, options.snapshot));
  TRUSS_ASSIGN(const snap::ImageHash hash, check_image(fs, options, file, progress));
  TRUSS_TRY(tie_to_content(plan, options, hash));
  if (options.replay) {
    TRUSS_ASSIGN(const std::shared_ptr<ScratchDatabase> copy,
                 ScratchDatabase::create(fs, file, scratch_path, ScratchDatabase::Use::kTemporary,
                                         options.replay, {}));
    TRUSS_ASSIGN(file, DbFile::open(copy, copy->path()));
  }
  TRUSS_ASSIGN(const EditedDb edited, file.if_unchanged(restored_revisions(file.tx(), options)));
  return Restored{std::move(plan), edited.revision, edited.compact_revision};
}

}  // namespace truss::snaptool
