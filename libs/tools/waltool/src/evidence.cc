#include <sys/stat.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "truss/common/host_paths.h"
#include "truss/common/log_text.h"
#include "truss/recovery/commit_proof.h"
#include "truss/recovery/inspection.h"
#include "truss/recovery/lost_commit.h"
#include "truss/snap/snap_file.h"
#include "truss/snap/snapshotter.h"
#include "truss/snap/v2_store.h"
#include "truss/tool/file_kind.h"
#include "truss/tool/member_files.h"
#include "truss/tool/next.h"
#include "truss/tool/unlocked_files.h"
#include "truss/wal/frame.h"
#include "truss/wal/wal.h"
#include "truss/waltool/directory.h"

// Implements gather(). It reads the `.snap` files and the database, scans the WAL, and adds what
// the sync record proves, which is a file that says how far the WAL was synced. A database is
// `foreign` if etcd or another program wrote it last. gather() takes no lock, so the writes of a
// running member can look like corruption. It detects those cases and reads everything again.
namespace truss::waltool {
namespace {

Result<> read_into(FileSystem& fs, const std::string& dir, SnapFacts& facts) {
  TRUSS_ASSIGN(const raft::Snapshot snapshot, snap::read_snap_file(fs, dir, facts.mark));
  const auto& metadata = snapshot.metadata;
  if (metadata.index != facts.mark.index || metadata.term != facts.mark.term)
    return fail(Code::kCorruption, "the snapshot's index or term does not match its file name");
  facts.conf_state = metadata.conf_state;
  facts.bare = snapshot.data.empty();
  if (facts.bare) return {};
  TRUSS_ASSIGN(const auto membership, snap::parse_v2_store(snapshot.data.view()));
  facts.members = member_ids(membership.members);
  facts.version = membership.version;
  facts.described = membership.members;
  return {};
}

/// Whether the last intact entry was written after the sync record, by a program that has truncated
/// the WAL and continued it. Otherwise a longer WAL holds entries that a leader has replaced.
bool continues_after(const wal::SyncRecord& record, const EntryRuns& entries) {
  raft::SnapshotMark last;
  for (const auto& run : entries.runs())
    if (run.kind == EntryKind::kGood) last = {run.range.last, run.term};
  const raft::SnapshotMark synced = record.log.last();
  return wal::is_behind(synced, last) &&
         (last.term == synced.term || last.term == record.state.term);
}

/// Drops the entries that the lost end of the WAL may have replaced: those after the WAL's own
/// commit index and after the last entry whose term the sync record confirms.
void drop_replaced_entries(const wal::SyncRecord& record, Evidence& e) {
  std::optional<raft::Index> first;
  for (const auto& [range, term, kind] : e.entries.runs()) {
    if (kind != EntryKind::kGood || range.last <= e.state.commit) continue;
    for (raft::Index at = std::max(range.first, e.state.commit + 1); at <= range.last; ++at) {
      if (record.log.term_at(at) == term) {
        first.reset();
      } else if (!first) {
        first = at;
      }
    }
  }
  if (!first) return;
  e.entries.put(*first, raft::Term(), EntryKind::kMissing);
  std::erase_if(e.conf_changes, [&](const ConfChangeAt& at) { return at.index >= *first; });
}

/// Adds what the sync record proves: the state and the entries that were on disk.
void add_sync_record(bool is_stale, Evidence& e) {
  const wal::SyncRecord& record = *e.synced;
  const SegmentFacts& tail = e.segments.back();
  const wal::Position end{tail.name.sequence, tail.used_bytes};
  // Ignore a record that the WAL has outgrown, or that belongs to another member.
  if (end > record.end || e.state.term > record.state.term) return;
  if (e.identity && e.identity != record.identity) return;
  if (is_stale) {
    e.ends_before_sync = end < record.end && e.faults.empty();
    return;
  }
  const bool continued = continues_after(record, e.entries);
  if (end < record.end && (!continued || e.entries.last() <= record.log.last_index)) {
    if (!continued) drop_replaced_entries(record, e);
    const std::size_t segment = e.segments.size() - 1;
    const bool has_fault =
        !e.faults.empty() && e.faults.back().segment == segment && !e.faults.back().resumed;
    if (!has_fault) {
      e.faults.push_back({FaultKind::kCutShort, segment, end.offset, end.offset,
                          "the WAL ends before the position of its last sync"});
    }
    e.ends_before_sync = true;
  }
  if (e.faults.empty()) return;
  e.state = wal::merge_states(record.state, e.state);
  e.synced_through = std::max(e.synced_through, record.log.last_index);
}

/// Returns the order in which each segment starts with the CRC that ends the previous segment.
/// Returns nullopt if there is no such order, or if the segments are already in that order.
std::optional<std::vector<wal::SegmentName>> chained_order(const std::vector<SegmentFacts>& facts) {
  const auto follows_none = [&](const SegmentFacts& one) {
    return std::ranges::none_of(facts, [&](const SegmentFacts& other) {
      return &other != &one && other.end_crc == one.start_crc;
    });
  };
  if (!std::ranges::all_of(facts, &SegmentFacts::has_head) ||
      std::ranges::count_if(facts, follows_none) != 1)
    return std::nullopt;
  std::vector<wal::SegmentName> out;
  for (auto at = std::ranges::find_if(facts, follows_none); at != facts.end();) {
    out.push_back(at->name);
    at = std::ranges::find_last_if(facts, [&](const SegmentFacts& next) {
           return next.start_crc == at->end_crc && !std::ranges::contains(out, next.name);
         }).begin();
  }
  const bool same = std::ranges::equal(out, facts, {}, {}, &SegmentFacts::name);
  return same || out.size() != facts.size() ? std::nullopt : std::optional(out);
}

/// Returns the consistent index of a database whose newest keys are unreadable, or 0.
raft::Index index_of_corrupt_db(FileSystem& fs, const Evidence& e) {
  if (!e.db_is(DatabaseCondition::kCorrupt)) return raft::Index();
  tool::UnlockedFiles files(fs);
  const auto db = recovery::last_readable_summary(files, e.paths.db);
  return raft::Index(db ? db->meta.consistent_index : 0);
}

Result<Evidence> with_log(FileSystem& fs, const std::vector<wal::SegmentName>& names,
                          const std::function<void(std::uint64_t)>& progress, Evidence out) {
  const raft::Index applied = index_of_corrupt_db(fs, out);
  const DataDir& dir = out.paths;
  out.synced = wal::read_sync_record(fs, dir.wal);
  wal::ScanOptions options{.progress = progress};
  // A member ignores a sync record that is older than the database, if the WAL is enough by itself.
  if (out.synced && out.db && out.db->foreign) options.salvage_from = out.applied();
  recovery::WalSummary& summary = out;
  TRUSS_ASSIGN(summary, recovery::summarize_wal(fs, dir.wal, names, options, false));
  const bool record_is_stale = recovery::salvage_without_record(summary).has_value();
  summary.verified = {};
  if (const auto order = out.faults.empty() ? std::nullopt : chained_order(out.segments)) {
    TRUSS_ASSIGN(summary,
                 recovery::summarize_wal(fs, dir.wal, *order, {.progress = progress}, false));
  }
  if (out.synced) add_sync_record(record_is_stale, out);
  // An entry is synced before it is applied.
  if (applied > out.entries.last()) out.synced_through = std::max(out.synced_through, applied);
  // A member that holds lost writes has not accepted the leader's database, which lacks them.
  if (out.holds_lost_writes()) {
    std::erase_if(out.received_dbs, [&](raft::Index received) {
      return !std::ranges::contains(out.marks, received, &raft::SnapshotMark::index);
    });
  }
  for (const SegmentFacts& segment : out.segments) {
    const auto other = segment.has_head ? std::nullopt : tool::other_file(fs, segment.path);
    if (other && other->packing == tool::OtherFile::Packing::kCompressed)
      out.packed_segment = segment.path + " " + other->what;
  }
  if (!out.has_snap_dir && !out.other_programs && is_replica_dir(fs, dir.wal)) {
    TRUSS_ASSIGN(out.replica, forecast_replica(fs, dir.wal));
    out.has_data_dir = false;
  }
  return out;
}

/// Whether a fault in the last segment has disappeared since the scan. A record that was being
/// written during the scan is now complete, whereas corruption persists.
bool end_has_healed(FileSystem& fs, const Evidence& e) {
  const auto fault = std::ranges::find_if(
      e.faults, [&](const Fault& f) { return f.segment + 1 == e.segments.size() && f.begin > 0; });
  if (fault == e.faults.end() || fault->kind == FaultKind::kBadType ||
      fault->kind == FaultKind::kMissingEntries)
    return false;
  const auto file = fs.open(e.segments.back().path, {});
  if (!file) return false;
  wal::FileWindow window(**file, (*file)->size().value_or(0), kWindowBytes);
  const auto now = read_frame(window, fault->begin);
  if (!now || !now->frame) return false;
  bool stays = false;
  const ScanSink sink{
      [](const ScannedRecord&) {}, [&](const Fault& f) { stays |= f.begin <= fault->begin; }, {}};
  return scan(fs, e.paths.wal, {e.segments.back().name}, sink) && !stays;
}

/// Whether the database has advanced since it was read. If a member takes a snapshot after that
/// read, the database wrongly appears to be older than the snapshot.
bool db_has_caught_up(FileSystem& fs, const Evidence& e) {
  if (!e.db || e.marks.empty() || e.marks.back().index <= e.applied()) return false;
  const auto now = read_db(fs, e.paths.db);
  return now && now->meta.consistent_index != e.db->meta.consistent_index;
}

/// The first transactions and a `.snap` file need this much space.
constexpr std::uint64_t kDatabaseStartBytes = 1 << 20;
/// etcd creates a file to test a directory, and another one for its next segment.
constexpr std::uint64_t kStartInodes = 2;

/// Returns the space that preallocating `bytes` of the file takes from its volume.
std::uint64_t unallocated_bytes(const std::string& path, std::uint64_t bytes) {
  struct stat file {};
  if (::stat(path.c_str(), &file) != 0) return bytes;
  return bytes - std::min(bytes, static_cast<std::uint64_t>(file.st_blocks) * S_BLKSIZE);
}

std::optional<dev_t> device_of(const std::string& dir) {
  struct stat info {};
  return ::stat(dir.c_str(), &info) == 0 ? std::optional(info.st_dev) : std::nullopt;
}

void check_volume(const std::string& dir, std::uint64_t needed_bytes,
                  std::vector<FullVolume>& full) {
  struct stat info {};
  struct statvfs volume {};
  if (::stat(dir.c_str(), &info) != 0 || ::statvfs(dir.c_str(), &volume) != 0) return;
  if (volume.f_blocks == 0 || (volume.f_flag & ST_RDONLY) != 0) return;
  // The member runs as the owner of its directory, and only root may use the reserved blocks.
  const std::uint64_t blocks = info.st_uid == 0 ? volume.f_bfree : volume.f_bavail;
  const std::uint64_t free_bytes = blocks * volume.f_frsize;
  const bool lacks_inodes = volume.f_files > 0 && volume.f_ffree < kStartInodes;
  if (lacks_inodes || free_bytes < needed_bytes)
    full.push_back({dir, free_bytes, needed_bytes, lacks_inodes});
}

/// Checks the volumes of the WAL and of the database. It skips read-only volumes, volumes that
/// report no size, and simulated file systems. It does not see the quota of a user.
std::vector<FullVolume> find_full_volumes(FileSystem& fs, const Evidence& evidence) {
  const DataDir& dir = evidence.paths;
  const SegmentFacts& last = evidence.segments.back();
  std::vector<FullVolume> full;
  if (!uses_host_paths(fs)) return full;
  // etcd preallocates the rest of its last segment, and the next segment as `0.tmp`.
  std::uint64_t wal_bytes =
      unallocated_bytes(last.path, last.file_bytes) +
      unallocated_bytes(join_path(dir.wal, "0.tmp"), wal::Options().segment_bytes);
  const bool shared = device_of(dir.snap) == device_of(dir.wal);
  if (shared) wal_bytes += kDatabaseStartBytes;
  check_volume(dir.wal, wal_bytes, full);
  if (!shared) check_volume(dir.snap, kDatabaseStartBytes, full);
  return full;
}

}  // namespace

bool is_fault_of_file(const Error& error) {
  constexpr std::array kOfProcess = {ENOMEM, EMFILE, ENFILE, ESTALE, ETIMEDOUT, ENOTCONN, ENODEV};
  return error.code != Code::kPermissionDenied &&
         std::ranges::count(kOfProcess, error.sys_errno) == 0;
}

Result<std::vector<SnapFacts>> read_snaps(FileSystem& fs, const std::string& dir) {
  TRUSS_ASSIGN(const auto names, fs.list(dir));
  std::vector<SnapFacts> out;
  for (const std::string& name : names) {
    const auto mark = snap::parse_snap_file_name(name);
    if (!mark) continue;
    SnapFacts facts{.name = name, .mark = *mark};
    const auto read = read_into(fs, dir, facts);
    if (!read && !is_fault_of_file(read.error())) return Unexpected(read.error());
    facts.readable = read.has_value();
    if (!read) facts.error = read.error().message;
    out.push_back(std::move(facts));
  }
  std::ranges::sort(out, [](const auto& a, const auto& b) { return a.mark > b.mark; });
  return out;
}

std::string FullVolume::text() const {
  const std::string subject = "the volume of " + dir + " is too full for etcd: it has ";
  if (free_bytes >= needed_bytes) return subject + "run out of free inodes";
  return subject + binary_size_text(free_bytes) + " of free space, and etcd needs " +
         binary_size_text(needed_bytes) + (lacks_inodes ? "; it has also run out of inodes" : "");
}

raft::Term Evidence::term_of(raft::Index index) const {
  if (const auto* run = entries.find(index); run && run->term != raft::Term()) return run->term;
  const auto mark = std::ranges::find(marks, index, &raft::SnapshotMark::index);
  return mark != marks.end() ? mark->term : raft::Term();
}

Evidence Evidence::rolled_back() const {
  Evidence out = *this;
  out.db = examination.previous;
  out.database = {DatabaseCondition::kReadable};
  out.examination.mismatch.clear();  // It was found in the corrupt transaction.
  return out;
}

Result<> check_no_lost_commit(const Evidence& evidence) {
  if (!evidence.holds_lost_writes()) return {};
  return fail(Code::kFailedPrecondition, evidence.lost_commit);
}

Result<Evidence> Directory::gather_without_wal() const {
  Evidence out;
  out.paths = paths_;
  out.has_snap_dir = !paths_.snap.empty();
  out.has_data_dir = !paths_.data.empty();
  out.lost_data = !paths_.member.empty() && exists(*fs_, paths_.lost_data());
  if (const auto proof =
          paths_.member.empty() ? std::nullopt : recovery::load_lost_commit(*fs_, paths_))
    out.lost_commit = recovery::lost_commit_advice(*proof, paths_);
  if (out.has_snap_dir) {
    TRUSS_ASSIGN(out.snaps, read_snaps(*fs_, paths_.snap));
    TRUSS_ASSIGN(const auto files, fs_->list(paths_.snap));
    for (const std::string& name : files) {
      if (const auto index = snap::parse_snap_db_file_name(name))
        out.received_dbs.push_back(*index);
    }
  }
  if (paths_.db.empty()) return out;
  TRUSS_ASSIGN(const FileInfo file, fs_->stat(paths_.db));
  auto db = read_db(*fs_, paths_.db);
  if (db) {
    out.db = *std::move(db);
    out.database = {DatabaseCondition::kReadable};
  } else if (!is_fault_of_file(db.error())) {
    return Unexpected(db.error());
  } else if (file.size == 0) {
    out.database = {DatabaseCondition::kEmpty, db.error().message};
  } else if (const auto other = tool::other_file(*fs_, paths_.db)) {
    out.database = {DatabaseCondition::kOtherFile, "the file " + other->what, other->what};
    if (other->packing != tool::OtherFile::Packing::kNone) out.unpack_db = other->next;
  } else {
    out.database = {DatabaseCondition::kCorrupt, db.error().message};
  }
  return out;
}

Result<Evidence> Directory::gather(const Progress& progress) const {
  constexpr int kReadings = 8;
  if (!paths_.snap.empty()) TRUSS_TRY(tool::check_no_interrupted_reset(*fs_, paths_));
  for (int i = 0; i < kReadings; ++i) {
    // The order matters for a running member: its WAL is ahead of its database, and its database is
    // ahead of its `.snap` files. Reading the WAL last preserves that relation.
    TRUSS_ASSIGN(const Evidence beside, gather_without_wal());
    TRUSS_ASSIGN(const auto names, segments_of(*fs_, paths_.wal));
    auto out = with_log(*fs_, names, progress.wal_bytes, beside);
    // The sync record may describe a segment that a running member has just begun, and a running
    // replica may have purged the files from which its forecast began.
    const bool suspect =
        !out || out->ends_before_sync || (out->replica && !out->replica->refusal.empty());
    if (suspect && segments_of(*fs_, paths_.wal).value_or(names) != names) continue;
    if (out && (end_has_healed(*fs_, *out) || db_has_caught_up(*fs_, *out))) continue;
    if (out && !out->replica) out->full_volumes = find_full_volumes(*fs_, *out);
    return out;
  }
  return fail(
      Code::kUnavailable,
      paths_.wal +
          ": the WAL changed during every attempt to read it: try again, or stop the member",
      tool::suggest(tool::typed_with({})));
}

}  // namespace truss::waltool
