#include "repair/database_protocol.h"

#include "truss/common/coding.h"
#include "truss/common/crc32c.h"
#include "truss/schema/revision.h"

namespace truss::server {
namespace {

constexpr std::size_t kMessageCrcBytes = 4;
/// Limits the memory that a response of empty records can claim.
constexpr std::size_t kMaxDecodedRecords = 1 << 20;

Unexpected malformed_message() {
  return fail(Code::kInvalidArgument, "the database repair message is malformed");
}

std::string with_crc(std::string bytes) {
  const std::uint32_t crc = crc32c(bytes);
  bytes.resize(bytes.size() + kMessageCrcBytes);
  store_le(bytes.data() + bytes.size() - kMessageCrcBytes, crc);
  return bytes;
}

Result<ByteView> without_crc(ByteView bytes) {
  if (bytes.size() < kMessageCrcBytes) return malformed_message();
  const ByteView body = bytes.substr(0, bytes.size() - kMessageCrcBytes);
  if (crc32c(body) != load_le<std::uint32_t>(body.data() + body.size())) return malformed_message();
  return body;
}

std::uint64_t read_below(PbReader& in, std::uint64_t limit) {
  const std::uint64_t value = in.varint();
  if (value < limit) return value;
  in.mark_bad();
  return 0;
}

std::string state_bytes(const DatabaseState& state) {
  std::string bytes;
  PbWriter out(bytes);
  out.field_varint(1, state.index);
  out.field_varint(2, state.term);
  out.field_varint(3, static_cast<std::uint64_t>(state.revision));
  out.field_varint(4, static_cast<std::uint64_t>(state.compacted));
  out.field_varint(5, state.size_bytes);
  return bytes;
}

DatabaseState read_state(PbReader& outer) {
  DatabaseState state;
  PbReader in(outer.bytes());
  while (in.next()) {
    if (in.field() == 1) state.index = in.varint();
    if (in.field() == 2) state.term = in.varint();
    if (in.field() == 3) state.revision = static_cast<std::int64_t>(read_below(in, INT64_MAX));
    if (in.field() == 4) state.compacted = static_cast<std::int64_t>(read_below(in, INT64_MAX));
    if (in.field() == 5) state.size_bytes = in.varint();
  }
  if (!in.ok()) outer.mark_bad();
  return state;
}

/// The end of a bucket is written as an absent field.
void write_position(PbWriter& out, std::uint32_t field, const BucketPosition& position) {
  if (!position.at_end) out.put_bytes(field, position.key);
}

BucketPosition read_position(PbReader& in) { return {false, std::string(in.bytes())}; }

}  // namespace

BucketPosition BucketPosition::after_revision(std::int64_t revision) {
  return {false, std::string(schema::RevisionKey({revision + 1, 0}).view())};
}

std::string value_checksum(ByteView value) {
  std::string bytes(2 * kMessageCrcBytes, '\0');
  store_le(bytes.data(), static_cast<std::uint32_t>(value.size()));
  store_le(bytes.data() + kMessageCrcBytes, crc32c(value));
  return bytes;
}

std::string encode(const DatabaseRequest& request) {
  std::string bytes;
  PbWriter out(bytes);
  out.field_varint(1, static_cast<std::uint64_t>(request.kind));
  out.field_varint(2, request.requester);
  out.put_bytes(3, state_bytes(request.query.target));
  out.put_varint(4, static_cast<std::uint64_t>(request.query.bucket));
  write_position(out, 5, request.query.from);
  write_position(out, 6, request.query.end);
  out.field_varint(7, request.query.checksums ? 1 : 0);
  return with_crc(std::move(bytes));
}

Result<DatabaseRequest> decode_database_request(ByteView bytes) {
  TRUSS_ASSIGN(const ByteView body, without_crc(bytes));
  DatabaseRequest request;
  RecordQuery& query = request.query;
  query.from = query.end = BucketPosition::end();
  PbReader in(body);
  while (in.next()) {
    if (in.field() == 1) request.kind = static_cast<DatabaseRequest::Kind>(read_below(in, 3));
    if (in.field() == 2) request.requester = in.varint();
    if (in.field() == 3) query.target = read_state(in);
    if (in.field() == 4) {
      query.bucket = static_cast<schema::BucketId>(read_below(in, schema::kBucketCount));
    }
    if (in.field() == 5) query.from = read_position(in);
    if (in.field() == 6) query.end = read_position(in);
    if (in.field() == 7) query.checksums = in.varint() != 0;
  }
  if (!in.ok()) return malformed_message();
  return request;
}

std::string encode(const DatabaseResponse& response) {
  std::string bytes;
  PbWriter out(bytes);
  if (response.state) out.put_bytes(1, state_bytes(*response.state));
  out.field_varint(2, response.chunk.unavailable ? 1 : 0);
  out.field_varint(6, response.chunk.checksums ? 1 : 0);
  write_position(out, 3, response.chunk.next);
  for (const auto& [key, value] : response.chunk.records) {
    out.put_bytes(4, key);
    out.field_bytes(5, value);
  }
  return with_crc(std::move(bytes));
}

Result<DatabaseResponse> decode_database_response(ByteView bytes) {
  TRUSS_ASSIGN(const ByteView body, without_crc(bytes));
  DatabaseResponse response;
  auto& records = response.chunk.records;
  response.chunk.next = BucketPosition::end();
  PbReader in(body);
  while (in.next()) {
    if (in.field() == 1) response.state = read_state(in);
    if (in.field() == 2) response.chunk.unavailable = in.varint() != 0;
    if (in.field() == 3) response.chunk.next = read_position(in);
    if (in.field() == 6) response.chunk.checksums = in.varint() != 0;
    if (in.field() == 4) records.emplace_back(in.bytes(), "");
    if (records.size() > kMaxDecodedRecords) return malformed_message();
    if (in.field() != 5) continue;
    if (records.empty()) return malformed_message();
    records.back().second = in.bytes();
  }
  if (!in.ok()) return malformed_message();
  return response;
}

}  // namespace truss::server
