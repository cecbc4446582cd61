#include "truss/wal/salvage.h"

#include <algorithm>
#include <cstdint>

#include "truss/raft/codec.h"
#include "truss/wal/copy.h"
#include "truss/wal/maintenance.h"
#include "truss/wal/scan.h"

namespace truss::wal {
namespace {

using inspect::FaultKind;

raft::SnapshotMark mark_of(const raft::Entry& entry) { return {entry.index, entry.term}; }

/// Consecutive entries with no lost record between them.
struct EntryRun {
  std::vector<raft::Entry> entries;
  /// Only the hard states inside the run count. A misdirected write can put a later hard state
  /// before entries that were replaced and never committed.
  raft::Index commit;
};

/// Folds the records and faults of a scan into a Salvage that has only its sync record yet.
class Salvager {
 public:
  Salvager(std::string dir, std::vector<SegmentName> names, raft::Index from, Salvage& out)
      : dir_(std::move(dir)), names_(std::move(names)), from_(from), out_(out) {}

  void add(const inspect::ScannedRecord& scanned) {
    if (scanned.trust != inspect::Trust::kGood) return;
    const ByteView data = scanned.record.data;
    if (scanned.record.type == RecordType::kMetadata) {
      if (const auto identity = decode_identity(data)) out_.identity = *identity;
      if (out_.record && out_.identity != out_.record->identity) out_.record.reset();
    } else if (scanned.record.type == RecordType::kEntry) {
      if (auto entry = raft::decode_entry(data)) add_entry(*std::move(entry));
    } else if (scanned.record.type == RecordType::kState) {
      if (const auto state = raft::decode_hard_state(data)) add_state(*state);
    } else if (scanned.record.type == RecordType::kSnapshot) {
      if (const auto snapshot = decode_snapshot_record(data)) add_snapshot(snapshot->mark);
    }
  }

  void add(const inspect::Fault& fault) {
    const SegmentName& name = names_[fault.segment];
    const bool tearable = may_be_torn(fault);
    out_.torn = out_.torn || tearable;
    if (tail_ == Tail::kNewRecord) {
      const bool complete = !entries_in_doubt_ && !state_in_doubt_;
      tail_ = tearable && complete ? Tail::kOrdinaryEnd : Tail::kCorruption;
    }
    if (!tearable) {
      note_corruption(join_path(dir_, name.file_name()) + ": " + fault.detail + " at offset " +
                      std::to_string(fault.begin));
    }
    if (out_.corrupt_segments.empty() || out_.corrupt_segments.back() != name) {
      out_.corrupt_segments.push_back(name);
    }
    if (fault.kind == FaultKind::kUnreadable || fault.corrected || (tearable && !fault.resumed))
      return;
    // A segment that is all zeros does not show how far it was filled.
    const bool blank = fault.kind == FaultKind::kZeroFill && fault.begin == 0 && !fault.resumed;
    fault_end_ = {name.sequence, blank ? 0 : fault.end};
    state_in_doubt_ = true;
    lacks_one_record_ = fault.kind == FaultKind::kBitFlip && fault.resumed && !run_ended_;
    if (!fault.no_entries) entries_in_doubt_ = run_ended_ = true;
  }

  void note_corruption(std::string what) {
    if (out_.corruption.empty()) out_.corruption = std::move(what);
  }

  void finish(const std::vector<inspect::SegmentFacts>& segments) {
    Position end;
    for (const inspect::SegmentFacts& segment : segments) {
      if (segment.records > 0) end = {segment.name.sequence, segment.used_bytes};
    }
    find_last();
    if (out_.record && end < out_.record->end && outdates(*out_.record)) out_.record.reset();
    const bool covered = out_.record && fault_end_ <= out_.record->end;
    const bool cut_short = out_.record && end < out_.record->end;
    out_.end_known =
        covered || tail_ == Tail::kOrdinaryEnd || (!entries_in_doubt_ && !state_in_doubt_);
    if (!cut_short && !segments.empty() && is_end_unreadable(segments.back())) {
      out_.end_known = false;
    }
    // A stale copy of entries that a later term had replaced looks like a truncation.
    const bool set_back = out_.record && !out_.corruption.empty() && !outdates(*out_.record) &&
                          is_behind(out_.last, out_.record->log.last());
    if (out_.record) use_record(cut_short, cut_short || set_back || (covered && entries_in_doubt_));
    keep_proven_entries(out_.record && end <= out_.record->end);
    if (out_.last.term > out_.state.term) {
      out_.state = {out_.last.term, raft::kNoNode, out_.state.commit};
    }
  }

 private:
  /// What follows the last record that was no stale copy of an earlier one.
  enum class Tail : std::uint8_t {
    kNewRecord,    ///< nothing
    kOrdinaryEnd,  ///< zeros or a torn write, so stale copies after them hide no lost record
    kCorruption,
  };

  /// A crash and a copy leave the same traces of an unfinished write.
  bool may_be_torn(const inspect::Fault& fault) const {
    const Position begin{names_[fault.segment].sequence, fault.begin};
    if (out_.record && begin < out_.record->end) return false;
    return may_result_from_copying(fault, names_.size());
  }

  static bool is_end_unreadable(const inspect::SegmentFacts& tail) {
    return !tail.unreadable_blocks.empty() &&
           tail.unreadable_blocks.back() + kDirectAlign > tail.used_bytes;
  }

  /// A misdirected write can leave a copy of earlier records after a fault. Raft never replaces an
  /// entry that is committed, or with an entry of the same term.
  bool is_stale_copy(const raft::Entry& entry) const {
    if (fault_end_ == Position()) return false;
    if (entry.index <= std::min(from_, out_.state.commit)) return true;
    return std::ranges::any_of(runs_, [&](const EntryRun& run) {
      const auto held = std::ranges::lower_bound(run.entries, entry.index, {}, &raft::Entry::index);
      return held != run.entries.end() && held->index == entry.index &&
             (held->term == entry.term || entry.index <= run.commit);
    });
  }

  void add_entry(raft::Entry entry) {
    if (is_stale_copy(entry)) return;
    tail_ = Tail::kNewRecord;
    if (entry.index <= from_) runs_.clear();
    while (!runs_.empty() && runs_.back().entries.back().index >= entry.index) {
      runs_.back().entries.pop_back();
      if (!runs_.back().entries.empty()) continue;
      runs_.pop_back();
      run_ended_ = true;
    }
    if (run_ended_ || runs_.empty() || runs_.back().entries.back().index + 1 != entry.index) {
      runs_.emplace_back();
    }
    runs_.back().entries.push_back(std::move(entry));
    run_ended_ = entries_in_doubt_ = false;
  }

  void add_state(const raft::HardState& state) {
    const raft::HardState before = out_.state;
    merge_state(state);
    if (out_.state != before) tail_ = Tail::kNewRecord;
    if (!run_ended_ && !runs_.empty())
      runs_.back().commit = std::max(runs_.back().commit, state.commit);
    state_in_doubt_ = false;
    // If the state commits one more entry than was read, the single lost record was that entry.
    if (!entries_in_doubt_ || !lacks_one_record_ || runs_.empty()) return;
    const raft::Entry& last = runs_.back().entries.back();
    if (state.commit != last.index + 1 || state.term != last.term) return;
    out_.last = {state.commit, state.term};
    entries_in_doubt_ = false;
  }

  void merge_state(const raft::HardState& state) {
    raft::HardState& own = out_.state;
    if (state.term > own.term || (state.term == own.term && own.vote == raft::kNoNode)) {
      own = {state.term, state.vote, own.commit};
    }
    own.commit = std::max(own.commit, state.commit);
  }

  /// A snapshot beyond the commit index came from a leader, and replaces the entries before it.
  void add_snapshot(raft::SnapshotMark mark) {
    if (std::ranges::count(out_.snapshots, mark) == 0) tail_ = Tail::kNewRecord;
    out_.snapshots.push_back(mark);
    if (mark.index > out_.state.commit) run_ended_ = true;
  }

  void find_last() {
    if (!runs_.empty() && runs_.back().entries.back().index >= out_.last.index)
      out_.last = mark_of(runs_.back().entries.back());
    for (const raft::SnapshotMark& mark : out_.snapshots) {
      if (mark.index <= out_.state.commit && is_behind(out_.last, mark)) out_.last = mark;
    }
  }

  /// Whether a program that does not know the record has truncated the WAL and continued it.
  bool outdates(const SyncRecord& record) const {
    const raft::SnapshotMark synced = record.log.last();
    const raft::Term term = out_.last.term;
    return out_.state.term > record.state.term ||
           (is_behind(synced, out_.last) && (term == synced.term || term == record.state.term));
  }

  void use_record(bool cut_short, bool knows_last) {
    const SyncRecord& record = *out_.record;
    out_.identity = record.identity;
    merge_state(record.state);
    if (knows_last) out_.last = record.log.last();
    if (!cut_short) return;
    note_corruption(dir_ + ": the WAL ends before offset " + std::to_string(record.end.offset) +
                    " of segment " + std::to_string(record.end.sequence) +
                    ", up to which it had been synced");
    if (!names_.empty()) out_.corrupt_segments.push_back(names_.back());
  }

  /// An entry was still part of the log if it was committed, or if the log had a later entry of the
  /// same term. The same then holds for all entries before it in its run.
  void keep_proven_entries(bool record_is_current) {
    raft::SnapshotMark next = out_.last;
    for (auto run = runs_.rbegin(); run != runs_.rend(); ++run) {
      const auto proven = [&](const raft::Entry& entry) {
        if (entry.index > next.index) return false;
        if (entry.index <= run->commit || entry.term == next.term) return true;
        return out_.record && (record_is_current || entry.index <= out_.record->state.commit) &&
               out_.record->log.term_at(entry.index) == entry.term;
      };
      while (!run->entries.empty() && !proven(run->entries.back())) run->entries.pop_back();
      if (!run->entries.empty()) next = mark_of(run->entries.front());
    }
    for (EntryRun& run : runs_) std::ranges::move(run.entries, std::back_inserter(out_.entries));
  }

  const std::string dir_;
  const std::vector<SegmentName> names_;
  const raft::Index from_;
  Salvage& out_;
  std::vector<EntryRun> runs_;  ///< none of them is empty
  bool run_ended_ = false;
  bool entries_in_doubt_ = false;  ///< no entry has followed the last lost record
  bool state_in_doubt_ = false;    ///< no hard state has followed it
  bool lacks_one_record_ = false;  ///< the last run was ended by a fault that holds one record
  Position fault_end_;
  Tail tail_ = Tail::kNewRecord;
};

}  // namespace

std::optional<raft::Term> Salvage::term_at(raft::Index index) const {
  if (record && index <= record->state.commit) {
    if (const auto term = record->log.term_at(index)) return term;
  }
  for (const raft::SnapshotMark& mark : snapshots) {
    if (mark.index == index) return mark.term;
  }
  if (index > last.index) return std::nullopt;
  const auto next = std::ranges::lower_bound(entries, index, {}, &raft::Entry::index);
  const raft::SnapshotMark after = next == entries.end() ? last : mark_of(*next);
  const bool between = next != entries.begin() && std::prev(next)->term == after.term;
  return after.index == index || between ? std::optional(after.term) : std::nullopt;
}

Result<Salvage> salvage(FileSystem& fs, const std::string& dir, raft::Index from) {
  return salvage(fs, dir, from, read_sync_record(fs, dir));
}

Result<Salvage> salvage(FileSystem& fs, const std::string& dir, raft::Index from,
                        std::optional<SyncRecord> record) {
  Salvage out;
  out.record = std::move(record);
  auto names = inspect::segments_of(fs, dir);
  if (!names && names.error().code == Code::kNotFound && out.record) names.emplace();
  if (!names) return Unexpected(names.error());
  Salvager salvager(dir, *names, from, out);
  const inspect::ScanSink sink{[&](const inspect::ScannedRecord& r) { salvager.add(r); },
                               [&](const inspect::Fault& fault) { salvager.add(fault); },
                               {}};
  TRUSS_ASSIGN(const auto segments, inspect::scan(fs, dir, *names, sink));
  salvager.finish(segments);
  if (!out.corruption.empty() || !out.torn) return out;
  TRUSS_ASSIGN(const auto hole, find_hole(fs, dir));
  if (hole && hole->synced) {
    out.corruption =
        hole->path + ": synced records are unreadable at offset " + std::to_string(hole->begin);
  }
  return out;
}

bool may_lack(const ReadResult& log, const SyncRecord& record) {
  const ByteView path = log.report.tail_path;
  const auto tail = parse_segment_name(path.substr(path.rfind('/') + 1));
  const Position end{tail ? tail->sequence : 0, log.report.tail_offset};
  if (end != record.end) return end < record.end;
  // The CRC does not cover the type of a record, so the last one can be read as something else.
  return log.hard_state.term != record.state.term || log.hard_state.vote != record.state.vote ||
         (!log.entries.empty() && mark_of(log.entries.back()) != record.log.last());
}

}  // namespace truss::wal
