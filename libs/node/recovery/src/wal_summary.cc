#include "truss/waltool/evidence.h"

#include <algorithm>
#include <array>

#include "truss/apply/log_request.h"
#include "truss/raft/codec.h"
#include "truss/snap/snap_file.h"
#include "truss/tool/next.h"
#include "truss/wal/copy.h"
#include "truss/wal/frame.h"
#include "truss/wal/sync_record.h"

namespace truss::waltool {
namespace {

using raft::Index;
using raft::Term;
using wal::RecordType;

// No record with an entry takes less.
constexpr std::uint64_t kMinEntryBytes = 24;

/// Returns the path of a bare v2 request, or nullopt for any other entry.
std::optional<std::string> v2_request_path(ByteView data) {
  // Such a request begins with the tag of its ID, so most entries need no decoding.
  if (!data.starts_with('\x08')) return std::nullopt;
  const auto request = apply::decode_log_request(data);
  if (!request || !request->is_bare) return std::nullopt;
  const auto& legacy = std::get<apply::LegacyRequest>(request->op);
  constexpr std::array<std::string_view, 6> kMethods = {"PUT",  "POST", "DELETE",
                                                        "QGET", "SYNC", "GET"};
  if (std::ranges::count(kMethods, std::string_view(legacy.method)) == 0) return std::nullopt;
  return legacy.path;
}

/// A place where entries may have been, until the next entry tells.
struct Hole {
  Index last_before{};
  Term term_before{};
  Index commit_before{};
  Term state_term_before{};
  bool one_frame = false;  ///< it held one record at most
  bool boundary = false;   ///< at the end of a segment that had been finished
  std::uint64_t bytes = 0;
};

/// Folds a scan into Evidence.
class Folder {
 public:
  Folder(Evidence& out, const std::vector<wal::SegmentName>& names) : out_(out), names_(names) {}

  void add(const ScannedRecord& scanned) {
    enter(scanned.segment);
    later_save_ |= state_seen_;
    if (later_save_ && pending_sync_ != Index(0)) prove_synced(pending_sync_);
    const bool good = scanned.trust == Trust::kGood;
    switch (scanned.record.type) {
      case RecordType::kMetadata:
        if (auto identity = wal::decode_identity(scanned.record.data); identity && !out_.identity)
          out_.identity = *identity;
        out_.other_programs = !out_.identity;
        break;
      case RecordType::kEntry:
        add_entry(scanned.record.data, good);
        break;
      case RecordType::kState:
        add_state(scanned.record.data, good);
        break;
      case RecordType::kSnapshot:
        add_mark(scanned.record.data, good);
        break;
      case RecordType::kCrc:
        break;
    }
  }

  void add(const Fault& fault) {
    enter(fault.segment);
    out_.faults.push_back(fault);
    state_seen_ = later_save_ = false;
    pending_sync_ = Index(0);
    if (fault.no_entries) return;
    const bool joint = fault.kind == FaultKind::kMissingSegment ||
                       fault.kind == FaultKind::kReorderedSegment ||
                       fault.kind == FaultKind::kBrokenChain;
    open_hole(fault);
    if (!joint) return;
    hole_->boundary = true;
    extend_by_name();
  }

  void finish() {
    accept_pending_state(
        Index(out_.entries.last().value() + (hole_ ? hole_->bytes / kMinEntryBytes : 0)));
  }

  /// Adds what the sync record proves: the state and the entries that were on disk.
  void add(const wal::SyncRecord& record, bool copied, bool foreign) {
    const SegmentFacts& tail = out_.segments.back();
    const wal::Position end{tail.name.sequence, tail.used_bytes};
    if (end > record.end || out_.state.term > record.state.term) return;
    if (out_.identity && out_.identity != record.identity) return;
    if ((foreign && shows_its_end()) || ((copied || foreign) && starts_as_copy())) {
      out_.ends_before_sync = end < record.end && out_.faults.empty();
      return;
    }
    if (end < record.end && out_.entries.last() <= record.log.last_index) {
      const std::size_t segment = out_.segments.size() - 1;
      const bool has_fault = !out_.faults.empty() && out_.faults.back().segment == segment &&
                             !out_.faults.back().resumed;
      if (!has_fault) {
        out_.faults.push_back({FaultKind::kCutShort, segment, end.offset, end.offset,
                               "the WAL ends before the position of its last sync"});
      }
      out_.ends_before_sync = true;
    }
    if (out_.faults.empty()) return;
    const raft::HardState readable = out_.last_state;
    take_state(record.state);
    out_.last_state = readable;
    prove_synced(record.log.last_index);
  }

 private:
  /// Whether the WAL needs no sync record to show its owner and its last entry.
  bool shows_its_end() const {
    return out_.identity &&
           (out_.faults.empty() || out_.faults.back().resumed ||
            wal::may_result_from_copying(out_.faults.back(), out_.segments.size()));
  }

  /// A member without peers starts on a copy, even if the sync record is newer than the WAL.
  bool starts_as_copy() const {
    if (!out_.db || !out_.identity) return false;
    const Index applied(out_.db->meta.consistent_index);
    return (out_.faults.empty() ||
            wal::may_result_from_copying(out_.faults.front(), out_.segments.size())) &&
           out_.db->membership.members.size() == 1 &&
           out_.db->find_member(out_.identity->node_id.value()) != nullptr &&
           (out_.conf_changes.empty() || out_.conf_changes.back().index <= applied);
  }

  void open_hole(const Fault& fault) {
    if (hole_) {
      hole_->one_frame = false;
      hole_->bytes += fault.end - fault.begin;
      return;
    }
    const bool one = fault.kind == FaultKind::kBitFlip || fault.kind == FaultKind::kBadType;
    const auto* run = out_.entries.find(out_.entries.last());
    Index last = out_.entries.last();
    if (last == Index(0)) last = std::max(names_.front().first_index, Index(1)) - 1;
    hole_ = Hole{.last_before = last,
                 .term_before = run ? run->term : Term(0),
                 .commit_before = out_.state.commit,
                 .state_term_before = out_.state.term,
                 .one_frame = one && fault.resumed,
                 .bytes = fault.end - fault.begin};
  }

  void enter(std::size_t segment) {
    if (segment == segment_) return;
    segment_ = segment;
    if (!hole_) return;
    hole_->boundary = true;
    extend_by_name();
  }

  /// A segment's name says how far the one before went, and that had been synced.
  void extend_by_name() {
    const Index next = names_[segment_].first_index;
    if (next <= hole_->last_before + 1) return;
    if (out_.entries.last() != Index(0)) out_.entries.extend(next - 1, EntryKind::kMissing);
    prove_synced(next - 1);
  }

  /// Damaged entries up to `index`: whoever cuts a segment, or saves again, has synced them.
  void await_sync(Index index) {
    pending_sync_ = std::max(pending_sync_, index);
    if (segment_ + 1 < names_.size() || later_save_) prove_synced(pending_sync_);
  }

  void prove_synced(Index through) {
    out_.synced_through = std::max(out_.synced_through, through);
    pending_sync_ = Index(0);
  }

  void add_entry(ByteView data, bool good) {
    const auto entry = peek_entry(data);
    if (!entry) return;
    const auto& head = entry->head;
    if (good) accept_pending_state(head.index - 1);
    if (hole_) close_hole(head);
    out_.entries.put(head.index, head.term, good ? EntryKind::kGood : EntryKind::kUnverified);
    if (!good) await_sync(head.index);
    ++out_.entry_records;
    out_.entry_bytes += entry->data.size();
    while (!out_.conf_changes.empty() && out_.conf_changes.back().index >= head.index)
      out_.conf_changes.pop_back();
    const bool normal = good && head.type == raft::EntryType::kNormal;
    if (const auto path = normal ? v2_request_path(entry->data) : std::nullopt) {
      out_.last_v2_request = head.index;
      // The cluster keeps its own v2 keys below /0/.
      if (!path->starts_with("/0/")) out_.last_v2_of_client = head.index;
    }
    if (!good || head.type != raft::EntryType::kConfChange) return;
    if (auto change = raft::decode_conf_change(entry->data))
      out_.conf_changes.push_back({head.index, *std::move(change)});
  }

  /// The first entry behind a hole tells what the hole held.
  void close_hole(const EntryHead& head) {
    const Hole hole = *hole_;
    hole_.reset();
    if (head.index > hole.last_before + 1) {
      await_sync(head.index - 1);
      if (hole.boundary) prove_synced(head.index - 1);
    }
    // In a new term the hole may have held entries that took the place of uncommitted ones.
    if (head.term <= hole.term_before) return;
    if (hole.one_frame && head.index > hole.last_before + 1) return;
    const Index from = hole.one_frame ? std::max(hole.commit_before + 1, hole.last_before)
                                      : hole.commit_before + 1;
    out_.entries.doubt({from, std::min(hole.last_before, head.index - 1)});
  }

  void add_state(ByteView data, bool good) {
    const auto state = raft::decode_hard_state(data);
    if (!state) return;
    state_seen_ = true;
    if (!good) {
      pending_state_ = *state;
      return;
    }
    accept_pending_state(state->commit);
    if (hole_ && state->term > hole_->state_term_before && state->term > hole_->term_before &&
        !hole_->one_frame) {
      out_.entries.doubt({hole_->commit_before + 1, hole_->last_before});
    }
    take_state(*state);
  }

  void take_state(const raft::HardState& state) {
    out_.last_state = state;
    if (state.term >= out_.state.term) {
      const bool same = state.term == out_.state.term;
      if (!same || state.vote != raft::kNoNode) out_.state.vote = state.vote;
      out_.state.term = state.term;
    }
    out_.state.commit = std::max(out_.state.commit, state.commit);
  }

  /// A hard state that no CRC vouches for counts if it commits nothing beyond `bound`.
  void accept_pending_state(Index bound) {
    if (pending_state_ && pending_state_->commit <= bound) take_state(*pending_state_);
    pending_state_.reset();
  }

  void add_mark(ByteView data, bool good) {
    const auto record = wal::decode_snapshot_record(data);
    if (!record || !good) return;
    out_.marks.push_back(record->mark);
    if (record->conf_state) out_.mark_members[record->mark.index] = *record->conf_state;
    if (record->mark.index > out_.entries.last() && !hole_)
      out_.entries.extend(record->mark.index, EntryKind::kInSnapshot);
  }

  Evidence& out_;
  const std::vector<wal::SegmentName>& names_;
  std::size_t segment_ = 0;
  std::optional<Hole> hole_;
  std::optional<raft::HardState> pending_state_;
  bool state_seen_ = false;  // behind the last fault
  bool later_save_ = false;
  Index pending_sync_{};
};

/// The order in which each segment goes on where another ends, if there is one that is not the
/// present one.
std::optional<std::vector<wal::SegmentName>> chained_order(const std::vector<SegmentFacts>& facts) {
  std::vector<bool> used(facts.size());
  std::vector<wal::SegmentName> out;
  std::size_t at = facts.size();
  for (std::size_t i = 0; i < facts.size(); ++i) {
    if (!facts[i].has_head) return std::nullopt;
    const bool follows = std::ranges::any_of(facts, [&](const SegmentFacts& f) {
      return &f != &facts[i] && f.end_crc == facts[i].start_crc;
    });
    if (!follows && at != facts.size()) return std::nullopt;
    if (!follows) at = i;
  }
  while (at != facts.size()) {
    used[at] = true;
    out.push_back(facts[at].name);
    std::size_t next = facts.size();
    for (std::size_t i = 0; i < facts.size(); ++i) {
      if (!used[i] && facts[i].start_crc == facts[at].end_crc) next = i;
    }
    at = next;
  }
  if (out.size() != facts.size()) return std::nullopt;
  const bool same = std::ranges::equal(out, facts, {}, {}, &SegmentFacts::name);
  return same ? std::nullopt : std::optional(out);
}

Result<> read_log(FileSystem& fs, const DataDir& dir, const std::vector<wal::SegmentName>& names,
                  const std::function<void(std::uint64_t)>& progress, Evidence& out) {
  Folder folder(out, names);
  const auto record = wal::read_sync_record(fs, dir.wal);
  const ScanSink sink{[&](const ScannedRecord& r) { folder.add(r); },
                      [&](const Fault& f) { folder.add(f); }, progress};
  TRUSS_ASSIGN(out.segments, scan(fs, dir.wal, names, sink));
  folder.finish();
  if (record)
    folder.add(*record, wal::is_copy(fs, dir.wal, identify_file), out.db && out.db->foreign);
  return {};
}

Result<> read_snap_folder(FileSystem& fs, const DataDir& dir, Evidence& out) {
  out.has_snap_dir = !dir.snap.empty();
  out.lost_data = !dir.member.empty() && exists(fs, dir.lost_data());
  if (out.has_snap_dir) {
    TRUSS_ASSIGN(out.snaps, read_snaps(fs, dir.snap));
    TRUSS_ASSIGN(const auto files, fs.list(dir.snap));
    for (const std::string& name : files) {
      if (const auto index = snap::parse_snap_db_file_name(name))
        out.received_dbs.push_back(*index);
    }
  }
  out.has_db = !dir.db.empty();
  if (!out.has_db) return {};
  TRUSS_ASSIGN(const FileInfo file, fs.stat(dir.db));
  out.db_empty = file.size == 0;
  auto db = read_db(fs, dir.db);
  if (db) {
    out.db = *std::move(db);
    return {};
  }
  if (db.error().code == Code::kPermissionDenied) return Unexpected(db.error());
  if (!out.db_empty) out.db_other = tool::other_file(fs, dir.db);
  out.db_error = out.db_other ? "the file " + out.db_other->what : db.error().message;
  return {};
}

Result<Evidence> with_log(FileSystem& fs, const DataDir& dir,
                          const std::vector<wal::SegmentName>& names,
                          const std::function<void(std::uint64_t)>& progress,
                          const Evidence& beside) {
  Evidence out = beside;
  TRUSS_TRY(read_log(fs, dir, names, progress, out));
  if (const auto order = out.faults.empty() ? std::nullopt : chained_order(out.segments)) {
    out = beside;
    TRUSS_TRY(read_log(fs, dir, *order, progress, out));
  }
  for (const SegmentFacts& segment : out.segments) {
    const auto other = segment.has_head ? std::nullopt : tool::other_file(fs, segment.path);
    if (other && other->what.starts_with("is compressed"))
      out.packed_segment = segment.path + " " + other->what;
  }
  return out;
}

/// A record that was being written while it was read is whole by now; damage stays.
bool end_has_healed(FileSystem& fs, const DataDir& dir, const Evidence& e) {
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
  return scan(fs, dir.wal, {e.segments.back().name}, sink) && !stays;
}

/// A snapshot that was taken after the db was read looks as if the db were too old for it.
bool db_has_caught_up(FileSystem& fs, const DataDir& dir, const Evidence& e) {
  if (!e.db || e.marks.empty() || e.marks.back().index.value() <= e.db->meta.consistent_index)
    return false;
  const auto now = read_db(fs, dir.db);
  return now && now->meta.consistent_index != e.db->meta.consistent_index;
}

}  // namespace

std::uint64_t Evidence::bytes() const {
  std::uint64_t sum = 0;
  for (const SegmentFacts& segment : segments) sum += segment.file_bytes;
  return sum;
}

raft::Index founded_through(const Evidence& evidence) {
  for (const raft::SnapshotMark& mark : evidence.marks) {
    if (cluster::has_only_changes_through(evidence.conf_changes, mark.index)) return mark.index;
  }
  return Index(0);
}

Result<Evidence> gather(FileSystem& fs, const DataDir& dir,
                        const std::function<void(std::uint64_t)>& progress) {
  constexpr int kReadings = 8;
  for (int i = 0; i < kReadings; ++i) {
    // In this order: a member that runs has a log that is ahead of its db, and that of its .snap.
    Evidence beside;
    TRUSS_TRY(read_snap_folder(fs, dir, beside));
    TRUSS_ASSIGN(const auto names, segments_of(fs, dir.wal));
    auto out = with_log(fs, dir, names, progress, beside);
    // The sync record may describe a segment that a running member has just begun.
    if (out && out->ends_before_sync && segments_of(fs, dir.wal).value_or(names) != names) continue;
    const bool moved_on = out ? end_has_healed(fs, dir, *out) || db_has_caught_up(fs, dir, *out)
                              : segments_of(fs, dir.wal).value_or(names) != names;
    if (!moved_on) return out;
  }
  return fail(
      Code::kUnavailable,
      dir.wal + ": the WAL changed during every attempt to read it: try again, or stop the member" +
          tool::next_line(tool::typed_with({})));
}

}  // namespace truss::waltool
