#include "truss/wal/record.h"

#include "plain_record.h"
#include "truss/common/message.h"
#include "truss/raft/codec.h"

namespace truss::wal {
namespace {

constexpr std::uint64_t kRecordBytesMask = 0x00ff'ffff'ffff'ffff;
constexpr std::uint64_t kHasPadding = std::uint64_t{1} << 63;

constexpr auto kRecordLayout = [](auto& record, auto& field) {
  field(1, record.type);
  field(2, record.crc);
  field(3, record.data);
};
constexpr auto kIdentityLayout = [](auto& identity, auto& field) {
  field.required(1, identity.node_id);
  field.required(2, identity.cluster_id);
};

}  // namespace

std::string type_name(RecordType type) {
  switch (type) {
    case RecordType::kMetadata:
      return "metadata";
    case RecordType::kEntry:
      return "entry";
    case RecordType::kState:
      return "state";
    case RecordType::kCrc:
      return "crc";
    case RecordType::kSnapshot:
      return "snapshot";
  }
  return "type " + std::to_string(static_cast<std::int64_t>(type));
}

FrameLength parse_frame_length(std::uint64_t field) {
  return {.record_bytes = field & kRecordBytesMask,
          .padding_bytes = (field & kHasPadding) != 0 ? field >> 56 & 7 : 0};
}

std::uint64_t frame_length_field(std::uint64_t record_bytes) {
  const std::uint64_t padding = -record_bytes & 7;
  return padding == 0 ? record_bytes : record_bytes | (0x80 | padding) << 56;
}

Result<Record> decode_record(ByteView bytes) {
  Record record;
  if (read_plain_record(bytes, record)) return record;
  if (auto other = decode_proto<Record>(bytes, kRecordLayout, {}, Numbers::kVarintOrFixed))
    return *other;
  return fail(Code::kCorruption, "malformed record");
}

std::string encode_identity(const Identity& identity) {
  return encode_proto(identity, kIdentityLayout);
}

Result<Identity> decode_identity(ByteView bytes) {
  if (auto identity = decode_proto<Identity>(bytes, kIdentityLayout, {}, Numbers::kVarintOrFixed))
    return *identity;
  return fail(Code::kCorruption, "wal metadata: malformed protobuf");
}

std::string encode_snapshot_record(const SnapshotRecord& record) {
  std::string out;
  PbWriter w(out);
  w.put_varint(1, record.mark.index.value());
  w.put_varint(2, record.mark.term.value());
  if (record.conf_state) w.put_bytes(3, raft::encoded(*record.conf_state));
  return out;
}

Result<SnapshotRecord> decode_snapshot_record(ByteView bytes) {
  SnapshotRecord record;
  PbReader in(bytes);
  while (in.next()) {
    if (in.field() == 1) record.mark.index = raft::Index(in.varint());
    if (in.field() == 2) record.mark.term = raft::Term(in.varint());
    if (in.field() == 3) {
      TRUSS_ASSIGN(record.conf_state, raft::decode_conf_state(in.bytes()));
    }
  }
  if (!in.ok()) return fail(Code::kCorruption, "wal snapshot record: malformed protobuf");
  return record;
}

}  // namespace truss::wal
