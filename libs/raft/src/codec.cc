#include "truss/raft/codec.h"

#include "truss/common/message.h"
#include "truss/common/plain_fields.h"

namespace truss::raft {
namespace {

constexpr int kMaxResponseDepth = 2;

Unexpected malformed(const char* what) {
  return fail(Code::kCorruption, std::string("raft ") + what + ": malformed protobuf");
}

Unexpected unknown(const char* what, std::uint64_t value) {
  return fail(Code::kCorruption,
              std::string("raft ") + what + ": unknown type " + std::to_string(value));
}

/// Field 7 of a message. Entries are most of what is sent: their bytes are copied once.
void put_entry(const Entry& entry, std::string& out) {
  char head[1 + 10];
  head[0] = 0x3a;
  out.append(head, static_cast<std::size_t>(write_varint(head + 1, encoded_size(entry)) - head));
  encode(entry, out);
}

/// One repeated uint64 field as it came: a single value, or packed values.
void read_ids(std::vector<NodeId>& ids, FieldReader& in) {
  if (in.type() == WireType::kVarint) return void(ids.emplace_back(in.uint64()));
  const ByteView packed = in.bytes();
  std::uint64_t value = 0;
  int shift = 0;
  for (const char c : packed) {
    const auto byte = static_cast<std::uint8_t>(c);
    if (shift > 63 || (shift == 63 && byte > 1)) return in.mark_bad();
    value |= static_cast<std::uint64_t>(byte & 0x7f) << shift;
    shift += 7;
    if (byte < 0x80) {
      ids.emplace_back(value);
      value = 0;
      shift = 0;
    }
  }
  if (shift != 0) in.mark_bad();
}

constexpr auto kHardStateLayout = [](auto& state, auto& field) {
  field.required(1, state.term);
  field.required(2, state.vote);
  field.required(3, state.commit);
};
constexpr auto kConfStateLayout = [](auto& state, auto& field) {
  field.custom(1, state.voters, read_ids);
  field.custom(2, state.learners, read_ids);
  field.custom(3, state.voters_outgoing, read_ids);
  field.custom(4, state.learners_next, read_ids);
  field.required(5, state.auto_leave);
};
constexpr auto kMetadataLayout = [](auto& metadata, auto& field) {
  field.required(1, metadata.conf_state, kConfStateLayout);
  field.required(2, metadata.index);
  field.required(3, metadata.term);
};
constexpr auto kSnapshotLayout = [](auto& snapshot, auto& field) {
  field(1, snapshot.data);
  field.required(2, snapshot.metadata, kMetadataLayout);
};

template <class T, class Layout>
Result<T> decode_with(const Layout& layout, ByteView bytes, const char* what) {
  auto value = decode_proto<T>(bytes, layout, {}, Numbers::kVarintOrFixed);
  if (!value) return malformed(what);
  return *std::move(value);
}

/// Reads an enum whose values are 0 to `last`.
template <class Enum>
Result<> read_enum(FieldReader& in, Enum& value, Enum last, const char* what) {
  const std::uint64_t raw = in.uint64();
  if (raw > static_cast<std::uint64_t>(last)) return unknown(what, raw);
  value = static_cast<Enum>(raw);
  return {};
}

/// Fields in any order, any number of times.
Result<Entry> merge_entry_head(ByteView bytes, ByteView& payload) {
  Entry entry;
  payload = {};
  FieldReader in(bytes, Numbers::kVarintOrFixed);
  while (in.next()) {
    FieldDecoder field(in);
    if (field.is(1)) TRUSS_TRY(read_enum(in, entry.type, EntryType::kConfChangeV2, "entry"));
    field(2, entry.term);
    field(3, entry.index);
    field(4, payload);
  }
  if (!in.ok()) return malformed("entry");
  return entry;
}

Result<> read_change_type(FieldReader& in, ConfChangeType& type) {
  return read_enum(in, type, ConfChangeType::kAddLearnerNode, "conf change");
}

/// Decodes one `changes` element of a ConfChangeV2.
Result<ConfChangeSingle> decode_conf_change_single(ByteView bytes) {
  ConfChangeSingle change;
  FieldReader in(bytes, Numbers::kVarintOrFixed);
  while (in.next()) {
    FieldDecoder field(in);
    if (field.is(1)) TRUSS_TRY(read_change_type(in, change.type));
    field(2, change.node_id);
  }
  if (!in.ok()) return malformed("conf change");
  return change;
}

MessageType message_type_of(std::uint64_t raw) {
  const bool known = raw <= static_cast<std::uint64_t>(MessageType::kForgetLeader);
  return known ? static_cast<MessageType>(raw) : MessageType::kUnknown;
}

Result<Message> decode_message_at(ByteView bytes, int depth) {
  Message m;
  FieldReader in(bytes, Numbers::kVarintOrFixed);
  while (in.next()) {
    FieldDecoder field(in);
    if (field.is(1)) m.type = message_type_of(in.uint64());
    field(2, m.to);
    field(3, m.from);
    field(4, m.term);
    field(5, m.log_term);
    field(6, m.index);
    field(8, m.commit);
    field(10, m.reject);
    field(11, m.reject_hint);
    field(12, m.context);
    field(13, m.vote);
    if (field.is(7)) {
      TRUSS_ASSIGN(Entry entry, decode_entry(in.bytes()));
      m.entries.push_back(std::move(entry));
    } else if (field.is(9)) {
      FieldReader status(ByteView{}, Numbers::kVarintOrFixed);
      merge_proto(m.snapshot, kSnapshotLayout, in.bytes(), status);
      if (!status.ok()) return malformed("message snapshot");
    } else if (field.is(14)) {
      if (depth >= kMaxResponseDepth) return malformed("message responses");
      TRUSS_ASSIGN(Message response, decode_message_at(in.bytes(), depth + 1));
      m.responses.push_back(std::move(response));
    }
  }
  if (!in.ok()) return malformed("message");
  m.has_snapshot = m.snapshot != Snapshot{};
  return m;
}

}  // namespace

char* write_entry_head(char* p, const Entry& entry) {
  *p++ = 0x08;
  p = write_varint(p, static_cast<std::uint64_t>(entry.type));
  *p++ = 0x10;
  p = write_varint(p, entry.term.value());
  *p++ = 0x18;
  p = write_varint(p, entry.index.value());
  if (!entry.data.empty()) {
    *p++ = 0x22;
    p = write_varint(p, entry.data.size());
  }
  return p;
}

std::size_t encoded_size(const Entry& entry) {
  const std::size_t data = entry.data.size();
  return 3 + varint_size(static_cast<std::uint64_t>(entry.type)) + varint_size(entry.term.value()) +
         varint_size(entry.index.value()) + (data == 0 ? 0 : 1 + varint_size(data) + data);
}

void encode(const Entry& entry, std::string& out) {
  char head[kMaxEntryHeadBytes];
  out.append(head, static_cast<std::size_t>(write_entry_head(head, entry) - head));
  out.append(entry.data.view());
}

void encode(const HardState& state, std::string& out) {
  append_proto(state, kHardStateLayout, out);
}

void encode(const ConfState& state, std::string& out) {
  append_proto(state, kConfStateLayout, out);
}

void encode(const SnapshotMetadata& metadata, std::string& out) {
  append_proto(metadata, kMetadataLayout, out);
}

void encode(const Snapshot& snapshot, std::string& out) {
  append_proto(snapshot, kSnapshotLayout, out);
}

void encode(const ConfChange& change, std::string& out) {
  PbWriter w(out);
  w.put_varint(1, change.id);
  w.put_varint(2, static_cast<std::uint64_t>(change.type));
  w.put_varint(3, change.node_id.value());
  w.field_bytes(4, change.context.view());
}

void encode(const ConfChangeSingle& change, std::string& out) {
  PbWriter w(out);
  w.put_varint(1, static_cast<std::uint64_t>(change.type));
  w.put_varint(2, change.node_id.value());
}

void encode(const ConfChangeV2& change, std::string& out) {
  PbWriter w(out);
  w.put_varint(1, static_cast<std::uint64_t>(change.transition));
  for (const ConfChangeSingle& single : change.changes) w.put_bytes(2, encoded(single));
  w.field_bytes(3, change.context.view());
}

void encode(const Message& m, MessageForm form, std::string& out) {
  PbWriter w(out);
  w.put_varint(1, static_cast<std::uint64_t>(m.type));
  w.put_varint(2, m.to.value());
  w.put_varint(3, m.from.value());
  w.put_varint(4, m.term.value());
  w.put_varint(5, m.log_term.value());
  w.put_varint(6, m.index.value());
  for (const Entry& entry : m.entries) put_entry(entry, out);
  w.put_varint(8, m.commit.value());
  if (form == MessageForm::k34 || m.has_snapshot) w.put_bytes(9, encoded(m.snapshot));
  w.put_varint(10, m.reject ? 1 : 0);
  w.put_varint(11, m.reject_hint.value());
  w.field_bytes(12, m.context.view());
  if (form == MessageForm::k34) return;
  w.put_varint(13, m.vote.value());
  for (const Message& response : m.responses) w.put_bytes(14, encoded(response, form));
}

std::string encoded(const Message& message, MessageForm form) {
  std::string out;
  encode(message, form, out);
  return out;
}

Result<Entry> decode_entry(ByteView bytes) {
  ByteView payload;
  TRUSS_ASSIGN(Entry entry, decode_entry_head(bytes, payload));
  entry.data = SharedBytes::copy(payload);
  return entry;
}

Result<Entry> decode_entry_head(ByteView bytes, ByteView& payload) {
  std::uint64_t type = 0, term = 0, index = 0;
  payload = {};
  PlainFields plain(bytes);
  plain.varint(1, type);
  plain.varint(2, term);
  plain.varint(3, index);
  plain.bytes(4, payload);
  if (plain.whole() && type <= static_cast<std::uint64_t>(EntryType::kConfChangeV2)) {
    return Entry{Term(term), Index(index), static_cast<EntryType>(type), {}};
  }
  return merge_entry_head(bytes, payload);
}

Result<HardState> decode_hard_state(ByteView bytes) {
  return decode_with<HardState>(kHardStateLayout, bytes, "hard state");
}

Result<ConfState> decode_conf_state(ByteView bytes) {
  return decode_with<ConfState>(kConfStateLayout, bytes, "conf state");
}

Result<SnapshotMetadata> decode_snapshot_metadata(ByteView bytes) {
  return decode_with<SnapshotMetadata>(kMetadataLayout, bytes, "snapshot metadata");
}

Result<Snapshot> decode_snapshot(ByteView bytes) {
  return decode_with<Snapshot>(kSnapshotLayout, bytes, "snapshot");
}

Result<ConfChange> decode_conf_change(ByteView bytes) {
  ConfChange change;
  FieldReader in(bytes, Numbers::kVarintOrFixed);
  while (in.next()) {
    FieldDecoder field(in);
    field(1, change.id);
    if (field.is(2)) TRUSS_TRY(read_change_type(in, change.type));
    field(3, change.node_id);
    field(4, change.context);
  }
  if (!in.ok()) return malformed("conf change");
  return change;
}

Result<ConfChangeV2> decode_conf_change_v2(ByteView bytes) {
  ConfChangeV2 change;
  FieldReader in(bytes, Numbers::kVarintOrFixed);
  while (in.next()) {
    FieldDecoder field(in);
    if (field.is(1)) {
      TRUSS_TRY(read_enum(in, change.transition, ConfChangeTransition::kJointExplicit,
                          "conf change transition"));
    } else if (field.is(2)) {
      TRUSS_ASSIGN(const ConfChangeSingle single, decode_conf_change_single(in.bytes()));
      change.changes.push_back(single);
    }
    field(3, change.context);
  }
  if (!in.ok()) return malformed("conf change v2");
  return change;
}

Result<Message> decode_message(ByteView bytes) { return decode_message_at(bytes, 0); }

}  // namespace truss::raft
