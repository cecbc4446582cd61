#include "replay.h"

#include <algorithm>

#include "sync_record_format.h"
#include "truss/common/large_pages.h"
#include "truss/raft/codec.h"
#include "truss/wal/segment.h"
#include "truss/wal/sense.h"

namespace truss::wal {
namespace {

constexpr std::size_t kMaxFindings = 32;
constexpr std::size_t kFewEntries = 4096;

std::string number(raft::Index index) { return std::to_string(index.value()); }
std::string number(raft::Term term) { return std::to_string(term.value()); }

/// A payload that its CRC vouches for but that does not decode.
Unexpected bad_payload(const LogReader& reader, const Error& error) {
  return Unexpected(reader.damage(reader.place(), error.message));
}

}  // namespace

void Replay::note(const LogReader& reader, const Place& place, const std::string& finding) {
  auto& findings = result_.report.findings;
  if (findings.size() >= kMaxFindings) return;
  findings.push_back("wal " + reader.path_of(place) + ": " + finding + " at offset " +
                     std::to_string(place.offset));
}

Result<> Replay::add(const LogReader& reader, const Record& record) {
  ++result_.report.records;
  switch (record.type) {
    case RecordType::kMetadata:
      return add_metadata(reader, record.data);
    case RecordType::kEntry:
      return add_entry(reader, record.data);
    case RecordType::kState:
      return add_state(reader, record.data);
    case RecordType::kSnapshot:
      return add_snapshot(reader, record.data);
    case RecordType::kCrc:
      return {};
  }
  return Unexpected(reader.damage(
      reader.place(),
      "unexpected block type " + std::to_string(static_cast<std::int64_t>(record.type))));
}

Result<> Replay::add_metadata(const LogReader& reader, ByteView data) {
  if (has_metadata_ && data != result_.metadata) {
    return Unexpected(reader.damage(reader.place(), "conflicting metadata found"));
  }
  has_metadata_ = true;
  result_.metadata = data;
  return {};
}

/// Room for as many entries as the log is likely to hold, so that the list of a long one isn't
/// copied again and again. What is left over is never touched, so it takes no memory.
void Replay::make_room(const LogReader& reader) {
  auto& entries = result_.entries;
  if (entries.size() < entries.capacity() || entries.size() < kFewEntries) return;
  const auto size = static_cast<double>(entries.size());
  const double whole = std::clamp(size / reader.progress(), size, 64 * size);
  entries.reserve(static_cast<std::size_t>(1.1 * whole) + 1);
  prefer_large_pages(entries.data(), entries.capacity() * sizeof(raft::Entry));
}

void Replay::check_entry(const LogReader& reader, const raft::Entry& entry) {
  const Place place = reader.place();
  if (!result_.entries.empty() && entry.term < result_.entries.back().term) {
    note(reader, place,
         "entry " + number(entry.index) + " goes back to term " + number(entry.term) + " from " +
             number(result_.entries.back().term));
  }
}

/// Entries below the mark count too: the first of a segment is what its name speaks of.
void Replay::check_name(const LogReader& reader, const raft::Entry& entry) {
  const Place place = reader.place();
  if (segment_with_entry_ == place.segment) return;
  segment_with_entry_ = place.segment;
  const std::string& path = reader.path_of(place);
  const auto name = parse_segment_name(ByteView(path).substr(path.rfind('/') + 1));
  if (name) sequence_ = name->sequence;
  if (!has_metadata_) return;  // The reader has started inside the segment.
  if (name && name->first_index != raft::Index(0) && entry.index > name->first_index) {
    note(reader, place,
         "first entry of the segment is " + number(entry.index) + ", but the file name says " +
             number(name->first_index));
  }
}

Result<> Replay::add_entry(const LogReader& reader, ByteView data) {
  ByteView payload;
  auto entry = raft::decode_entry_head(data, payload);
  if (!entry) return bad_payload(reader, entry.error());
  last_index_ = entry->index;
  check_name(reader, *entry);
  // A hard state with the wrong type looks like an entry whose term is the vote.
  const bool impossible = entry->term == raft::Term(0) || entry->term > inspect::kMaxSaneTerm;
  if (impossible) {
    note(reader, reader.place(),
         "entry " + number(entry->index) + " has the impossible term " + number(entry->term));
  }
  if (entry->index <= from_.index) {
    if (impossible || entry->index == raft::Index()) return {};
    // An entry replaces all entries from its index on, also those after the mark.
    result_.entries.clear();
    term_at_mark_ = entry->index == from_.index ? std::optional(entry->term) : std::nullopt;
    return {};
  }
  const std::uint64_t position = entry->index - from_.index - 1;
  auto& entries = result_.entries;
  if (position > entries.size()) {
    return Unexpected(reader.damage(reader.place(), "entry " + number(entry->index) +
                                                        " follows entry " +
                                                        number(from_.index + entries.size()) +
                                                        "; the entries in between are missing"));
  }
  entries.resize(position);
  if (position == 0) entries_replaced_ = false;
  check_entry(reader, *entry);
  entry->data = payloads_.copy(payload);
  make_room(reader);
  entries.push_back(*std::move(entry));
  return {};
}

Result<> Replay::add_state(const LogReader& reader, ByteView data) {
  auto state = raft::decode_hard_state(data);
  if (!state) return bad_payload(reader, state.error());
  const raft::HardState& before = result_.hard_state;
  if (state->term < before.term) {
    note(reader, reader.place(),
         "hard state goes back to term " + number(state->term) + " from " + number(before.term));
  }
  if (state->commit < before.commit) {
    note(reader, reader.place(),
         "hard state goes back to commit " + number(state->commit) + " from " +
             number(before.commit));
  }
  result_.hard_state = *state;
  note_resume_point(reader);
  return {};
}

/// `last_index_` is known only once an entry has been read.
void Replay::note_resume_point(const LogReader& reader) {
  if (segment_with_entry_ != reader.end().segment) return;
  std::vector<ResumePoint>& points = result_.report.resume_points;
  if (last_index_ < from_.index) points.clear();
  add_resume_point(points, {sequence_, reader.end().offset, reader.crc(), last_index_});
}

Result<> Replay::add_snapshot(const LogReader& reader, ByteView data) {
  auto record = decode_snapshot_record(data);
  if (!record) return bad_payload(reader, record.error());
  const raft::SnapshotMark mark = record->mark;
  last_index_ = std::max(last_index_, mark.index);
  if (mark.index > from_.index) later_snapshots_.push_back(mark);
  if (mark.index != from_.index) return {};
  if (mark.term != from_.term) {
    return Unexpected(reader.damage(
        reader.place(), "snapshot mismatch: index " + number(mark.index) + " has term " +
                            number(mark.term) + ", expected " + number(from_.term)));
  }
  result_.report.snapshot_found = true;
  entries_replaced_ |=
      term_at_mark_ && *term_at_mark_ != mark.term && result_.hard_state.commit < mark.index;
  return {};
}

/// A leader's snapshot replaces the whole log, but the old records stay in the WAL. They either
/// continue an entry that the snapshot contradicts, or have an earlier term than the snapshot.
void Replay::drop_replaced_by_snapshot() {
  auto& entries = result_.entries;
  const auto replaced = std::ranges::find_if(entries, [this](const raft::Entry& entry) {
    return entries_replaced_ || entry.term < from_.term;
  });
  if (replaced == entries.end()) return;
  if (last_index_ == entries.back().index) last_index_ = replaced->index - 1;
  entries.erase(replaced, entries.end());
}

ReadResult Replay::finish(const LogReader& reader) {
  drop_replaced_by_snapshot();
  const Place end = reader.end();
  for (const Place& place : reader.early_ends()) {
    note(reader, place,
         "a record length of zero marks the end of the segment, but the file continues after that "
         "point");
  }
  const raft::Index last = from_.index + result_.entries.size();
  if (result_.hard_state.commit > last) {
    note(reader, end,
         "commit index " + number(result_.hard_state.commit) + " is past the last entry " +
             number(last));
  }
  result_.report.tail_path = reader.path_of(end);
  result_.report.tail_offset = end.offset;
  result_.report.tail_crc = reader.crc();
  result_.report.last_index = last_index_;
  return std::move(result_);
}

Result<> replay_all(LogReader& reader, Replay& replay) {
  Record record;
  for (;;) {
    TRUSS_ASSIGN(const bool found, reader.next(record));
    if (!found) return {};
    TRUSS_TRY(replay.add(reader, record));
  }
}

}  // namespace truss::wal
