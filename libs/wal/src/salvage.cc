#include "truss/wal/salvage.h"

#include <algorithm>
#include <cstdint>

#include "truss/wal/unfinished_write.h"

/// Derives a Salvage, which is what a corrupt WAL provably contained, from a scan. "The record" is
/// always the sync record, a file that says how far the WAL had been synced. A "run" is a series of
/// entries with verified CRCs and no lost record between them. salvage() takes these steps:
/// 1. Start with the hard state and the last entry of the verified records.
/// 2. add_faults() separates corruption from a torn write at the end.
/// 3. use_record() corrects the end of the log and the hard state from the sync record.
/// 4. keep_proven_entries() drops the entries that a lost record may have replaced.
namespace truss::wal {
namespace {

raft::SnapshotMark mark_of(const raft::Entry& entry) { return {entry.index, entry.term}; }

std::uint64_t sequence_of(const LogSummary& log, const inspect::Fault& fault) {
  return log.segments[fault.segment].name.sequence;
}

/// Whether the fault can be an unfinished write, which a crash and a copy of a running member both
/// leave. A fault before the synced position cannot be one.
bool may_be_torn(const LogSummary& log, const inspect::Fault& fault, const Salvage& out) {
  if (out.record && Position{sequence_of(log, fault), fault.begin} < out.record->end) return false;
  return may_be_unfinished_write(fault, log.segments.size());
}

/// Lists the corrupt segments, and describes the first fault that cannot be a torn write. A fault
/// that looks like a torn end but precedes the synced position is added to the losses of
/// `verified`.
void add_faults(const LogSummary& log, VerifiedLog& verified, Salvage& out) {
  for (const inspect::Fault& fault : log.faults) {
    const inspect::SegmentFacts& segment = log.segments[fault.segment];
    if (out.corrupt_segments.empty() || out.corrupt_segments.back() != segment.name)
      out.corrupt_segments.push_back(segment.name);
    if (may_be_torn(log, fault, out)) continue;
    if (out.corruption.empty())
      out.corruption =
          segment.path + ": " + fault.detail + " at offset " + std::to_string(fault.begin);
    if (!fault.resumed && may_be_unfinished_write(fault, log.segments.size()))
      verified.add_loss(segment.name.sequence, fault);
  }
}

/// Returns the position after the last readable record.
Position end_position(const LogSummary& log) {
  Position end;
  for (const inspect::SegmentFacts& segment : log.segments) {
    if (segment.records > 0) end = {segment.name.sequence, segment.used_bytes};
  }
  return end;
}

/// Returns the end of the log according to the verified entries and the committed snapshots.
raft::SnapshotMark last_entry_of(const LogSummary& log) {
  const VerifiedLog& verified = log.verified;
  raft::SnapshotMark last = verified.lost_entry;
  if (!verified.runs.empty() && verified.runs.back().entries.back().index >= last.index)
    last = mark_of(verified.runs.back().entries.back());
  for (const raft::SnapshotMark& mark : log.marks) {
    if (mark.index <= verified.state.commit && is_behind(last, mark)) last = mark;
  }
  return last;
}

/// Whether an unreadable block may hide records after the last readable one.
bool is_end_unreadable(const LogSummary& log) {
  if (log.segments.empty() || log.segments.back().unreadable_blocks.empty()) return false;
  const inspect::SegmentFacts& tail = log.segments.back();
  return tail.unreadable_blocks.back() + kDirectAlign > tail.used_bytes;
}

/// Whether a program that does not know the sync record has truncated the WAL and continued it.
bool outdates_record(const Salvage& out) {
  const SyncRecord& record = *out.record;
  const raft::SnapshotMark synced = record.log.last();
  const raft::Term term = out.last.term;
  return out.state.term > record.state.term ||
         (is_behind(synced, out.last) && (term == synced.term || term == record.state.term));
}

/// Adds what the sync record proves, or discards an outdated record.
void use_record(const LogSummary& log, const VerifiedLog& verified, Salvage& out) {
  const bool cut_short = end_position(log) < out.record->end;  // Synced records are missing.
  if (cut_short && outdates_record(out)) return out.record.reset();
  const SyncRecord& record = *out.record;
  const bool covered = verified.loss_end <= record.end;  // The record describes all that was lost.
  // `set_back`: the log seems to end too early. A misdirected write can cause that, by leaving a
  // stale copy of entries that a later term had replaced.
  const bool set_back =
      !out.corruption.empty() && !outdates_record(out) && is_behind(out.last, record.log.last());
  if (cut_short || set_back || (covered && verified.may_lack_entries)) out.last = record.log.last();
  if (record.identity.node_id != raft::kNoNode) out.identity = record.identity;
  out.state = merge_states(out.state, record.state);
  out.end_known |= covered;
  if (!cut_short) return;
  if (!log.segments.empty()) out.corrupt_segments.push_back(log.segments.back().name);
  if (!out.corruption.empty()) return;
  out.corruption = log.dir + ": the WAL ends before offset " + std::to_string(record.end.offset) +
                   " of segment " + std::to_string(record.end.sequence) +
                   ", up to which it had been synced";
}

/// An entry was still part of the log if it was committed, or if the log had a later entry of the
/// same term. The same then holds for all entries before it in its run.
void keep_proven_entries(std::vector<VerifiedLog::Run> runs, bool record_is_current, Salvage& out) {
  raft::SnapshotMark next = out.last;
  for (auto run = runs.rbegin(); run != runs.rend(); ++run) {
    const auto proven = [&](const raft::Entry& entry) {
      if (entry.index > next.index) return false;
      if (entry.index <= run->commit || entry.term == next.term) return true;
      return out.record && (record_is_current || entry.index <= out.record->state.commit) &&
             out.record->log.term_at(entry.index) == entry.term;
    };
    while (!run->entries.empty() && !proven(run->entries.back())) run->entries.pop_back();
    if (!run->entries.empty()) next = mark_of(run->entries.front());
  }
  for (auto& run : runs) std::ranges::move(run.entries, std::back_inserter(out.entries));
}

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
  // Terms never decrease, so an entry between two entries of one term has that term too.
  const bool between = next != entries.begin() && std::prev(next)->term == after.term;
  return after.index == index || between ? std::optional(after.term) : std::nullopt;
}

Salvage salvage(const LogSummary& log, std::optional<SyncRecord> record) {
  VerifiedLog verified = log.verified;
  Salvage out;
  if (verified.has_identity) out.identity = log.identity;
  if (record &&
      (!verified.has_identity || log.identity.value_or(log.other_identity) == record->identity))
    out.record = std::move(record);
  out.state = verified.state;
  out.last = last_entry_of(log);
  out.snapshots = log.marks;
  add_faults(log, verified, out);
  // Stale copies after a torn write or after zeros hide no lost record.
  out.end_known = verified.is_complete() ||
                  (verified.end_fault && may_be_torn(log, log.faults[*verified.end_fault], out));
  if (out.record) use_record(log, verified, out);
  const Position end = end_position(log);
  if (is_end_unreadable(log) && !(out.record && end < out.record->end)) out.end_known = false;
  keep_proven_entries(std::move(verified.runs), out.record && end <= out.record->end, out);
  // The current term is at least that of the last entry.
  out.state = merge_states(out.state, {out.last.term, raft::kNoNode, raft::Index()});
  if (out.corruption.empty() && log.hole && log.hole->synced) {
    out.corruption = log.hole->path + ": synced records are unreadable at offset " +
                     std::to_string(log.hole->begin);
  }
  return out;
}

bool may_lack(const ReadResult& log, const SyncRecord& record) {
  const ByteView path = log.report.tail_path;
  const auto tail = parse_segment_name(path.substr(path.rfind('/') + 1));
  const Position end{tail ? tail->sequence : 0, log.report.tail_offset};
  if (end != record.end) return end < record.end;
  // Raft writes no entry of term 0, so a scan would call such an intact log corrupt.
  const bool ignores_terms = record.identity.node_id == raft::kNoNode && !log.entries.empty() &&
                             log.entries.front().term == raft::Term(0);
  if (ignores_terms) return false;
  // The CRC does not cover the type of a record, so the last one can be read as something else.
  return log.hard_state.term != record.state.term || log.hard_state.vote != record.state.vote ||
         (!log.entries.empty() && mark_of(log.entries.back()) != record.log.last());
}

}  // namespace truss::wal
