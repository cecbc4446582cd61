#include "truss/extensions/database.h"

#include "truss/common/crc32c.h"
#include "truss/common/message.h"
#include "truss/schema/revision.h"

namespace truss::extensions {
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

constexpr auto kDatabaseStateLayout = [](auto& state, auto& field) {
  field(1, state.index);
  field(2, state.term);
  field(3, state.revision);
  field(4, state.compacted);
  field(5, state.size_bytes);
};

bool has_valid_revisions(const DatabaseState& state) {
  const auto valid = [](std::int64_t revision) { return revision >= 0 && revision < INT64_MAX; };
  return valid(state.revision) && valid(state.compacted);
}

/// The end of a bucket is written as an absent field.
using EncodedPosition = std::optional<ByteView>;

EncodedPosition encode_position(const BucketPosition& position) {
  return position.at_end ? EncodedPosition() : EncodedPosition(position.key);
}

BucketPosition decode_position(EncodedPosition key) {
  return {!key, std::string(key.value_or(""))};
}

/// A DatabaseRequest whose enums have not been checked.
struct RequestMessage {
  std::uint64_t kind = 0;
  std::uint64_t requester = 0;
  DatabaseState target;
  std::uint64_t bucket = 0;
  EncodedPosition from;
  EncodedPosition end;
  bool checksums = false;
};
constexpr auto kDatabaseRequestLayout = [](auto& request, auto& field) {
  field(1, request.kind);
  field(2, request.requester);
  field.required(3, request.target, kDatabaseStateLayout);
  field.required(4, request.bucket);
  field(5, request.from);
  field(6, request.end);
  field(7, request.checksums);
};

/// A DatabaseResponse without its records. Each record follows as a key field and an optional value
/// field, which a layout cannot express.
struct ResponseHead {
  static constexpr std::uint32_t kKeyField = 4;
  static constexpr std::uint32_t kValueField = 5;

  std::optional<DatabaseState> state;
  bool unavailable = false;
  bool checksums = false;
  EncodedPosition next;
};
constexpr auto kResponseHeadLayout = [](auto& head, auto& field) {
  field(1, head.state, kDatabaseStateLayout);
  field(2, head.unavailable);
  field(6, head.checksums);
  field(3, head.next);
};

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
  const RecordQuery& query = request.query;
  const RequestMessage message{static_cast<std::uint64_t>(request.kind),
                               request.requester,
                               query.target,
                               static_cast<std::uint64_t>(query.bucket),
                               encode_position(query.from),
                               encode_position(query.end),
                               query.checksums};
  return with_crc(encode_proto(message, kDatabaseRequestLayout));
}

Result<DatabaseRequest> decode_database_request(ByteView bytes) {
  TRUSS_ASSIGN(const ByteView body, without_crc(bytes));
  const auto in = decode_proto<RequestMessage>(body, kDatabaseRequestLayout);
  if (!in || in->kind > static_cast<std::uint64_t>(DatabaseRequest::Kind::kRelease) ||
      in->bucket >= schema::kBucketCount || !has_valid_revisions(in->target)) {
    return malformed_message();
  }
  return DatabaseRequest{static_cast<DatabaseRequest::Kind>(in->kind),
                         in->requester,
                         {in->target, static_cast<schema::BucketId>(in->bucket),
                          decode_position(in->from), decode_position(in->end), in->checksums}};
}

std::string encode(const DatabaseResponse& response) {
  const RecordChunk& chunk = response.chunk;
  const ResponseHead head{response.state, chunk.unavailable, chunk.checksums,
                          encode_position(chunk.next)};
  std::string bytes = encode_proto(head, kResponseHeadLayout);
  PbWriter out(bytes);
  for (const auto& [key, value] : chunk.records) {
    out.put_bytes(ResponseHead::kKeyField, key);
    out.field_bytes(ResponseHead::kValueField, value);
  }
  return with_crc(std::move(bytes));
}

Result<DatabaseResponse> decode_database_response(ByteView bytes) {
  TRUSS_ASSIGN(const ByteView body, without_crc(bytes));
  const auto head = decode_proto<ResponseHead>(body, kResponseHeadLayout);
  if (!head || (head->state && !has_valid_revisions(*head->state))) return malformed_message();
  DatabaseResponse response{head->state,
                            {head->unavailable, decode_position(head->next), {}, head->checksums}};
  auto& records = response.chunk.records;
  PbReader in(body);
  while (in.next()) {
    if (in.field() == ResponseHead::kKeyField) records.emplace_back(in.bytes(), "");
    if (records.size() > kMaxDecodedRecords) return malformed_message();
    if (in.field() != ResponseHead::kValueField) continue;
    if (records.empty()) return malformed_message();
    records.back().second = in.bytes();
  }
  if (!in.ok()) return malformed_message();
  return response;
}

}  // namespace truss::extensions
