#include "truss/wal/summary.h"

#include <algorithm>
#include <utility>

#include "truss/raft/codec.h"
#include "truss/wal/sync_record.h"
#include "truss/wal/unfinished_write.h"

namespace truss::wal {
namespace {

using inspect::Fault;
using inspect::FaultKind;
using raft::Index;

// The minimum size of a record that holds an entry.
constexpr std::uint64_t kMinEntryBytes = 24;

bool is_between_segments(const Fault& fault) {
  return fault.kind == FaultKind::kMissingSegment || fault.kind == FaultKind::kReorderedSegment ||
         fault.kind == FaultKind::kBrokenChain;
}

/// Whether the CRC chain inside a segment ends at the fault.
bool interrupts_chain(const Fault& fault) {
  return !is_between_segments(fault) && fault.kind != FaultKind::kBadType &&
         fault.kind != FaultKind::kMissingEntries && fault.kind != FaultKind::kUnreadable;
}

/// Folds the records and faults of one scan into a LogSummary. A fault is a range of bytes that the
/// scan rejected. It is `resumed` if good records follow it in its segment, and `corrected` if the
/// scan restored the record. Each record or fault updates three results, each in its own section:
/// 1. The outline lists all that is readable. A fault opens `gap_`, and the next entry closes it.
///    doubt() marks entries as unverified if a lost record may have replaced them.
/// 2. The verified log keeps the entries that a repair may use, in runs without a lost record.
/// 3. The hole is the first fault in the last segment, if valid records follow it. Other readers
///    mistake that fault for the end of the log.
///
/// All proofs of a sync rest on one rule: a writer puts a hard state after the entries of a batch,
/// and syncs them before it writes another record or begins another segment. After a fault, a hard
/// state therefore sets `state_seen_`, and the next record sets `later_batch_`, which proves the
/// sync. A fault that is proven to have been synced is corruption, and not a torn write.
class Summarizer {
 public:
  Summarizer(const std::vector<SegmentName>& names, const ScanOptions& options, LogSummary& out)
      : names_(names), options_(options), out_(out), verified_(out.verified) {
    if (!names.empty()) hole_.last_before = index_before(names.back());
  }

  void add(const inspect::ScannedRecord& scanned) {
    const Record& record = scanned.record;
    const bool good = scanned.trust == inspect::Trust::kGood;
    const bool salvages = good && options_.salvage_from;
    enter(scanned.segment);
    later_batch_ |= state_seen_;
    if (later_batch_) prove_synced(pending_sync_);
    Index index;
    if (record.type == RecordType::kMetadata) {
      if (const auto identity = decode_identity(record.data); identity && !out_.identity)
        out_.identity = *identity;
      out_.other_programs = !out_.identity;
      if (out_.other_programs && good) out_.other_identity = sync_identity(record.data);
      verified_.has_identity |= salvages;
    } else if (record.type == RecordType::kEntry) {
      if (const auto entry = inspect::peek_entry(record.data)) {
        index = entry->head.index;
        add_entry(*entry, good);
      }
      if (salvages) keep_entry(record.data);
    } else if (record.type == RecordType::kState) {
      const auto state = raft::decode_hard_state(record.data);
      if (state) add_state(*state, good);
      if (state && salvages) keep_state(*state);
    } else if (record.type == RecordType::kSnapshot) {
      const auto snapshot = decode_snapshot_record(record.data);
      if (snapshot && salvages) keep_snapshot(snapshot->mark);
      if (snapshot && good) add_snapshot(*snapshot);
    }
    if (options_.max_record_bytes > 0 && record.data.size() >= options_.max_record_bytes &&
        chain_ == Chain::kIntact) {
      interrupt_chain(scanned.offset);
    }
    // The scan reports a record with a wrong stored CRC as intact, but other readers stop there.
    if (scanned.offset != hole_.begin) follow_chain(scanned.offset, record.type, index);
  }

  void add(const Fault& fault) {
    if (fault.early_state) early_state_ = fault.early_state;
    if (!fault.corrected && !is_only_unusual(fault)) end_replay();
    enter(fault.segment);
    state_seen_ = later_batch_ = false;
    pending_sync_ = Index();
    if (!fault.no_entries) open_gap(fault);
    if (options_.salvage_from) end_run(fault);
    if (interrupts_chain(fault)) interrupt_chain(fault.begin);
    if (fault.chained_type) {
      follow_chain(fault.begin, *fault.chained_type,
                   fault.suspects.empty() ? Index() : fault.suspects.front().index);
    }
    out_.faults.push_back(fault);
  }

  void finish() {
    end_replay();
    // A final gap can hold only as many entries as fit into its bytes.
    accept_pending_state(out_.entries.last() + (gap_ ? gap_->bytes / kMinEntryBytes : 0));
    if (gap_ && out_.state.term > gap_->term_before) doubt_replaced(*gap_, out_.state.commit);
    // A single record after the fault may be valid by chance.
    if (records_after_hole_ < 2) return;
    hole_.path = out_.segments.back().path;
    out_.hole = hole_;
  }

 private:
  /// A place where entries may have been. The next entry closes it.
  struct Gap {
    Index last_before{};
    raft::Term term_before{};
    raft::HardState state_before{};
    bool one_frame = false;  ///< it held one record at most
    std::uint64_t bytes = 0;
    bool ends_segment = false;
  };
  /// The state of the CRC chain in the last segment.
  enum class Chain : std::uint8_t { kIntact, kAfterHole, kEnded };

  static Index index_before(const SegmentName& name) {
    return std::max(name.first_index, Index(1)) - 1;
  }
  bool in_last_segment() const { return segment_ + 1 == names_.size(); }

  // The outline.

  /// Saves the outline at the first fault that stops a replay.
  void end_replay() {
    if (std::exchange(replay_ended_, true)) return;
    out_.readable = static_cast<const LogOutline&>(out_);
    out_.readable.last_state = early_state_.value_or(out_.last_state);
  }

  /// Notes that the scan has reached `segment`.
  void enter(std::size_t segment) {
    if (std::exchange(segment_, segment) != segment && gap_) extend_gap_to_segment();
  }

  void open_gap(const Fault& fault) {
    if (gap_) {
      gap_->one_frame = false;
    } else {
      const bool one = fault.kind == FaultKind::kBitFlip || fault.kind == FaultKind::kBadType;
      const Index last = out_.entries.last();
      const auto* run = out_.entries.find(last);
      gap_ = Gap{last == Index() ? index_before(names_.front()) : last,
                 run ? run->term : raft::Term(), out_.state, one && fault.resumed};
    }
    gap_->bytes += fault.end - fault.begin;
    if (is_between_segments(fault)) extend_gap_to_segment();
  }

  /// A segment's name says how far the previous segment went.
  void extend_gap_to_segment() {
    gap_->ends_segment = true;
    const Index next = names_[segment_].first_index;
    if (next <= gap_->last_before + 1) return;
    if (out_.entries.last() != Index()) out_.entries.extend(next - 1, EntryKind::kMissing);
    prove_synced(next - 1);
  }

  /// The first entry after a gap shows what the gap held.
  void close_gap(const inspect::EntryHead& head) {
    const Gap gap = *std::exchange(gap_, std::nullopt);
    const bool skips = head.index > gap.last_before + 1;
    if (skips) await_sync(head.index - 1);
    if (skips && gap.ends_segment) prove_synced(head.index - 1);
    if (head.term != gap.term_before) doubt_replaced(gap, head.index - 1);
  }

  /// In another term, a gap may have held entries up to `last` that replaced uncommitted ones. A
  /// gap of one record can have held only that last entry. A replacement removes all later entries.
  void doubt_replaced(const Gap& gap, Index last) {
    const Index uncommitted = gap.state_before.commit + 1;
    if (last >= uncommitted)
      out_.entries.doubt({gap.one_frame ? last : uncommitted, gap.last_before});
  }

  /// The corrupt entries up to `index` count as synced once a later batch or segment follows.
  void await_sync(Index index) {
    pending_sync_ = std::max(pending_sync_, index);
    if (!in_last_segment() || later_batch_) prove_synced(pending_sync_);
  }

  void prove_synced(Index through) {
    out_.synced_through = std::max(out_.synced_through, through);
    pending_sync_ = Index();
  }

  void add_entry(const inspect::EntryView& entry, bool good) {
    const inspect::EntryHead& head = entry.head;
    if (good) accept_pending_state(head.index - 1);
    if (gap_) close_gap(head);
    out_.entries.put(head.index, head.term, good ? EntryKind::kGood : EntryKind::kUnverified);
    if (!good) await_sync(head.index);
    ++out_.entry_records;
    out_.entry_bytes += entry.data.size();
    if (options_.on_entry) options_.on_entry(entry, good, !replay_ended_);
    while (!out_.conf_changes.empty() && out_.conf_changes.back().index >= head.index)
      out_.conf_changes.pop_back();
    if (!good || head.type != raft::EntryType::kConfChange) return;
    if (auto change = raft::decode_conf_change(entry.data))
      out_.conf_changes.push_back({head.index, *std::move(change)});
  }

  void add_state(const raft::HardState& state, bool good) {
    state_seen_ = true;
    if (!good) {
      pending_state_ = state;
      return;
    }
    accept_pending_state(state.commit);
    if (gap_ && !gap_->one_frame &&
        state.term > std::max(gap_->state_before.term, gap_->term_before))
      out_.entries.doubt({gap_->state_before.commit + 1, gap_->last_before});
    accept_state(state);
  }

  void accept_state(const raft::HardState& state) {
    out_.last_state = state;
    out_.state = merge_states(state, out_.state);
    early_state_.reset();
  }

  /// A hard state without a verified CRC counts if it commits nothing beyond `bound`.
  void accept_pending_state(Index bound) {
    if (pending_state_ && pending_state_->commit <= bound) accept_state(*pending_state_);
    pending_state_.reset();
  }

  void add_snapshot(const SnapshotRecord& record) {
    out_.marks.push_back(record.mark);
    if (record.conf_state) out_.mark_members[record.mark.index] = *record.conf_state;
    if (!gap_) out_.entries.extend(record.mark.index, EntryKind::kInSnapshot);
  }

  // The verified log.

  void end_run(const Fault& fault) {
    if (!std::exchange(after_fault_, true) && verified_.is_complete())
      verified_.end_fault = out_.faults.size();
    if (fault.kind == FaultKind::kUnreadable || fault.corrected) return;
    // Only the sync record can show that such an end is a loss, so salvage() decides.
    if (!fault.resumed && may_be_unfinished_write(fault, names_.size())) return;
    verified_.add_loss(names_[fault.segment].sequence, fault);
    lacks_one_record_ = fault.kind == FaultKind::kBitFlip && fault.resumed && !run_ended_;
    run_ended_ |= !fault.no_entries;
  }

  void continue_log() {
    after_fault_ = false;
    verified_.end_fault.reset();
  }

  /// A misdirected write can leave a copy of earlier records after a fault. Raft never replaces an
  /// entry that is committed, or with an entry of the same term.
  bool is_stale_copy(const raft::Entry& entry) const {
    if (verified_.loss_end == Position()) return false;
    if (entry.index <= std::min(*options_.salvage_from, verified_.state.commit)) return true;
    return std::ranges::any_of(verified_.runs, [&](const VerifiedLog::Run& run) {
      const auto held = std::ranges::lower_bound(run.entries, entry.index, {}, &raft::Entry::index);
      return held != run.entries.end() && held->index == entry.index &&
             (held->term == entry.term || entry.index <= run.commit);
    });
  }

  void keep_entry(ByteView data) {
    auto entry = raft::decode_entry(data);
    if (!entry || is_stale_copy(*entry)) return;
    continue_log();
    auto& runs = verified_.runs;
    if (entry->index <= *options_.salvage_from) runs.clear();
    while (!runs.empty() && runs.back().entries.back().index >= entry->index) {
      runs.back().entries.pop_back();
      if (!runs.back().entries.empty()) continue;
      runs.pop_back();
      run_ended_ = true;
    }
    if (run_ended_ || runs.empty() || runs.back().entries.back().index + 1 != entry->index)
      runs.emplace_back();
    runs.back().entries.push_back(*std::move(entry));
    run_ended_ = verified_.may_lack_entries = false;
  }

  void keep_state(const raft::HardState& state) {
    const raft::HardState merged = merge_states(verified_.state, state);
    if (std::exchange(verified_.state, merged) != merged) continue_log();
    verified_.may_lack_state = false;
    if (verified_.runs.empty()) return;
    VerifiedLog::Run& run = verified_.runs.back();
    if (!run_ended_) run.commit = std::max(run.commit, state.commit);
    // If the state commits one more entry than was read, the single lost record was that entry.
    const raft::Entry& last = run.entries.back();
    if (!verified_.may_lack_entries || !lacks_one_record_) return;
    if (state.commit != last.index + 1 || state.term != last.term) return;
    verified_.lost_entry = {state.commit, state.term};
    verified_.may_lack_entries = false;
  }

  /// A snapshot beyond the commit index came from a leader, and replaces the entries before it.
  void keep_snapshot(raft::SnapshotMark mark) {
    if (std::ranges::count(out_.marks, mark) == 0) continue_log();
    run_ended_ |= mark.index > verified_.state.commit;
  }

  // The hole. `chain_` is kIntact until the first fault in the last segment, and then kAfterHole.
  // Two records that continue each other's CRC confirm the hole. A further fault restarts that
  // count, or sets kEnded if the hole is already confirmed.

  void interrupt_chain(std::uint64_t offset) {
    if (!in_last_segment()) return;
    if (chain_ == Chain::kIntact) hole_.begin = offset;
    chain_ = records_after_hole_ < 2 ? Chain::kAfterHole : Chain::kEnded;
    if (chain_ == Chain::kEnded) return;
    records_after_hole_ = 0;
    hole_.first_after = hole_.last_after = Index();
  }

  /// Notes a record that continues the CRC chain. `entry` is its index, or 0 if it is not an entry.
  void follow_chain(std::uint64_t offset, RecordType type, Index entry) {
    if (!in_last_segment()) return;
    if (chain_ == Chain::kIntact && entry != Index()) hole_.last_before = entry;
    if (chain_ != Chain::kAfterHole) return;
    if (records_after_hole_++ == 0) hole_.end = offset;
    // The hole was synced if a later batch follows entries that the hole destroyed (first branch),
    // or follows entries after the hole (second branch).
    if (hole_.first_after == Index()) {
      hole_.first_after = entry;
      hole_.synced = later_batch_ && entry > hole_.last_before + 1;
    } else {
      hole_.synced |= batch_ended_;
      batch_ended_ = type == RecordType::kState;
    }
    hole_.last_after = std::max(hole_.last_after, entry);
  }

  const std::vector<SegmentName>& names_;
  const ScanOptions& options_;
  LogSummary& out_;
  std::size_t segment_ = 0;
  bool state_seen_ = false;   ///< a hard state has followed the last fault
  bool later_batch_ = false;  ///< another record has followed that hard state

  bool replay_ended_ = false;
  std::optional<Gap> gap_;
  std::optional<raft::HardState> early_state_;    ///< out of order; reset by the next hard state
  std::optional<raft::HardState> pending_state_;  ///< a hard state without a verified CRC
  Index pending_sync_;                            ///< see await_sync()

  VerifiedLog& verified_;
  bool run_ended_ = false;         ///< the next verified entry starts a new run
  bool lacks_one_record_ = false;  ///< the last run was ended by a fault that holds one record
  bool after_fault_ = false;       ///< only stale copies have followed a fault

  Hole hole_;
  Chain chain_ = Chain::kIntact;
  std::uint64_t records_after_hole_ = 0;
  bool batch_ended_ = false;  ///< the previous record is a hard state that follows entries
};

}  // namespace

raft::HardState merge_states(const raft::HardState& preferred, const raft::HardState& other) {
  const bool other_is_later = other.term > preferred.term ||
                              (other.term == preferred.term && preferred.vote == raft::kNoNode);
  const raft::HardState& later = other_is_later ? other : preferred;
  return {later.term, later.vote, std::max(preferred.commit, other.commit)};
}

void VerifiedLog::add_loss(std::uint64_t sequence, const Fault& fault) {
  // A segment that is all zeros does not show how far it was filled.
  const bool blank = fault.kind == FaultKind::kZeroFill && fault.begin == 0 && !fault.resumed;
  loss_end = {sequence, blank ? 0 : fault.end};
  may_lack_state = true;
  may_lack_entries |= !fault.no_entries;
}

Result<LogSummary> summarize(FileSystem& fs, const std::string& dir,
                             const std::vector<SegmentName>& names, const ScanOptions& options) {
  LogSummary out;
  out.dir = dir;
  Summarizer summarizer(names, options, out);
  const auto add = [&summarizer](const auto& found) { summarizer.add(found); };
  TRUSS_ASSIGN(
      out.segments,
      inspect::scan(fs, dir, names, {add, add, options.progress, options.checks_raft_rules}));
  summarizer.finish();
  return out;
}

}  // namespace truss::wal
