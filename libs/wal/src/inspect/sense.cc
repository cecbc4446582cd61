#include "truss/wal/sense.h"

#include <algorithm>

#include "truss/common/coding.h"
#include "truss/raft/codec.h"
#include "truss/wal/frame.h"

/// Checks that WAL records with a valid CRC also obey raft's rules. The CRC does not cover a
/// record's type, so a corrupt type shows only in this way. Each take function returns a
/// description of the violation, or an empty string. `position` is the record's number in its
/// segment. While `hole_` is set, records may have been lost, so the rules that depend on them are
/// skipped.
namespace truss::wal::inspect {
namespace {

std::string number(auto strong) { return std::to_string(strong.value()); }

}  // namespace

/// Infers the type of a record from its protobuf fields, or returns nullopt if they are ambiguous.
/// The payloads are an entry (type, term, index, data), a hard state (term, vote, commit index),
/// metadata (member ID, cluster ID) and a snapshot record (index, term, membership).
std::optional<RecordType> type_by_payload(ByteView data, std::uint64_t position) {
  std::uint64_t first = 0;
  std::uint64_t second = 0;
  bool has_index = false;
  bool has_entry_data = false;
  PbReader in(data);
  while (in.next()) {
    if (in.field() == 1) first = in.varint();
    if (in.field() == 2) second = in.varint();
    has_index |= in.field() == 3 && in.type() == WireType::kVarint;
    has_entry_data |= in.field() == 4;
  }
  if (data.empty() || !in.ok()) return std::nullopt;
  // Member and cluster IDs are hashes, so they are far larger than any term.
  const bool second_is_id = second > kMaxSaneTerm.value();
  if (has_index && (first == 0 || has_entry_data)) return RecordType::kEntry;
  if (has_index && (second == 0 || second_is_id)) return RecordType::kState;
  if (!has_index && position == 1 && second_is_id) return RecordType::kMetadata;
  if (!has_index && position > 1 && !second_is_id && (second > 0 || first == 0))
    return RecordType::kSnapshot;
  return std::nullopt;
}

std::string Sense::take(const wal::Record& record, std::uint64_t position) {
  if (!enabled_) return {};
  if (position == 0 && record.type != RecordType::kCrc)
    return "the segment does not begin with a CRC record";
  if (position == 1 && record.type != RecordType::kMetadata && !hole_)
    return "the segment's second record is not METADATA";
  switch (record.type) {
    case RecordType::kMetadata:
      return take_metadata(record.data, position == 1);
    case RecordType::kEntry:
      return take_entry(record.data);
    case RecordType::kState:
      return take_state(record.data);
    case RecordType::kSnapshot:
      return take_snapshot(record.data);
    case RecordType::kCrc:
      return record.data.empty() ? "" : "a CRC record unexpectedly contains data";
  }
  return "unknown record type " + std::to_string(static_cast<std::int64_t>(record.type));
}

std::string Sense::take_entry(ByteView data) {
  const auto entry = peek_entry(data);
  if (!entry) return "an entry cannot be decoded";
  const auto& head = entry->head;
  if (head.index == raft::Index(0) || head.term == raft::Term(0) || head.term > kMaxSaneTerm)
    return "an entry has an impossible index or term (index " + number(head.index) + ", term " +
           number(head.term) + ")";
  if (!hole_ && head.index <= state_.commit)
    return "entry " + number(head.index) + " is rewritten after the commit index reached " +
           number(state_.commit);
  if (!hole_ && head.index == last_ + 1 && head.term < last_term_)
    return "entry " + number(head.index) + " goes back to term " + number(head.term);
  last_ = head.index;
  last_term_ = head.term;
  hole_ = false;
  return {};
}

std::string Sense::take_state(ByteView data) {
  const auto state = raft::decode_hard_state(data);
  if (!state) return "a hard state cannot be decoded";
  if (state->term == raft::Term(0) || state->term > kMaxSaneTerm)
    return "a hard state has the impossible term " + number(state->term);
  if (state->term < state_.term || state->commit < state_.commit)
    return "a hard state moves backward to term " + number(state->term) + " and commit index " +
           number(state->commit);
  if (!hole_ && state->commit > last_)
    return "a hard state commits entry " + number(state->commit) + ", but the last entry is " +
           number(last_);
  if (!hole_ && state->term == state_.term && state_.vote != raft::kNoNode &&
      state->vote != state_.vote)
    return "a hard state records a second, different vote in term " + number(state->term);
  if (const auto entry = peek_entry(data); entry && !entry->data.empty())
    return "a hard state has the payload of an entry";
  state_ = *state;
  return {};
}

std::string Sense::take_metadata(ByteView data, bool at_head) {
  if (!metadata_) {
    // Other programs keep logs of this format, with metadata of their own.
    if (!at_head && !wal::decode_identity(data)) return "a METADATA record cannot be decoded";
    metadata_ = std::string(data);
    return {};
  }
  return *metadata_ == data ? "" : "a METADATA record differs from the earlier ones";
}

std::string Sense::take_snapshot(ByteView data) {
  const auto snapshot = wal::decode_snapshot_record(data);
  if (!snapshot) return "a snapshot record cannot be decoded";
  if (snapshot->mark.term > kMaxSaneTerm)
    return "a snapshot record has the impossible term " + number(snapshot->mark.term);
  if (snapshot->mark.index >= last_) {
    last_ = snapshot->mark.index;
    last_term_ = snapshot->mark.term;
  }
  return {};
}

}  // namespace truss::wal::inspect
