#include "serve/defragmenter.h"

#include <algorithm>

#include "truss/common/check.h"
#include "truss/common/own_files.h"
#include "truss/snap/db_receiver.h"
#include "truss/snap/snap_file.h"

/// run() waits for a limited time until earlier commits and compactions have finished, and then
/// rewrites the database, in place if the disk has no space for a copy. It finally removes the
/// other files that may hold deleted data: obsolete received databases and the checkpoint of the
/// key index.
namespace truss::server {
namespace {

constexpr Duration kRemovalPoll = std::chrono::milliseconds(10);
constexpr Duration kMaxRemovalWait = std::chrono::seconds(30);
/// On a full disk, the compaction may need the space that the defragmentation frees.
constexpr Duration kMaxRemovalWaitWhenFull = std::chrono::seconds(1);

}  // namespace

void Defragmenter::run(Done done) {
  const auto finish = [this, done = std::move(done)](Result<> erased) {
    if (erased) erased = remove_received_databases();
    erased ? p_.discard_checkpoint(done) : done(erased);
  };
  p_.executor.post([this, finish] {
    const auto removed = std::make_shared<std::atomic<bool>>(false);
    p_.backend.commit(
        [this, removed] { p_.store.finish_compactions([removed] { *removed = true; }); });
    await_removals(removed, p_.member.clock().now(), finish);
  });
}

void Defragmenter::await_removals(const Flag& removed, MonoTime start, Done done) {
  TRUSS_CHECK(p_.executor.is_current());
  const MonoTime now = p_.member.clock().now();
  if (!*removed) {
    if (now - start < (p_.member.status.disk_full ? kMaxRemovalWaitWhenFull : kMaxRemovalWait)) {
      p_.executor.post_at(now + kRemovalPoll, [=, this] { await_removals(removed, start, done); });
      return;
    }
    p_.member.logger().warn(
        "defragmenting before an earlier compaction or commit has finished; defragment again to "
        "erase the data that it removes");
  }
  has_space_for_copy() ? p_.backend.rewrite(std::move(done))
                       : p_.backend.rewrite_in_place(std::move(done));
}

bool Defragmenter::has_space_for_copy() const {
  const ThisMember& member = p_.member;
  const auto& free_bytes = member.env.free_bytes;
  const auto available = free_bytes ? free_bytes(member.dir.snap) : std::nullopt;
  const std::uint64_t needed = 2 * p_.backend.in_use_bytes() + 4 * member.config.wal_segment_bytes;
  return available.value_or(needed) >= needed && !member.status.disk_low &&
         !member.status.disk_full;
}

/// Removes the databases received from a leader whose index this member has already reached,
/// because raft never installs those.
Result<> Defragmenter::remove_received_databases() const {
  FileSystem& files = p_.member.env.files;
  const std::string& dir = p_.member.dir.snap;
  const raft::Index reached = std::min(p_.member.status.applied_index(),
                                       raft::Index(p_.backend.committed_consistent_index()));
  const auto partial = snap::DbReceiver::resumable_index(files, dir);
  TRUSS_ASSIGN(const auto names, files.list(dir));
  for (const std::string& name : names) {
    const bool is_partial = own_file_kind(name) == OwnFile::kPartialSnapshot;
    const auto index = is_partial ? partial : snap::parse_snap_db_file_name(name);
    if (!index || *index > reached) continue;
    Result<> removed = files.remove(join_path(dir, name));
    if (!removed && removed.error().code != Code::kNotFound) return removed;
  }
  return files.sync_dir(dir);
}

}  // namespace truss::server
