#include "write/change_decoder.h"

#include <utility>

#include "format/records.h"
#include "write/source.h"

namespace truss::archive {
namespace {

struct WatchResponse {
  ByteView header;
  bool created = false;
  bool canceled = false;
  std::int64_t compact_revision = 0;
  ByteView cancel_reason;
  bool fragment = false;
  std::vector<ByteView> events;
};

Result<WatchResponse> decode_watch_response(ByteView response) {
  WatchResponse decoded;
  FieldReader in(response);
  while (in.next()) {
    if (in.field() == 1) decoded.header = in.bytes();
    if (in.field() == 3) decoded.created = in.flag();
    if (in.field() == 4) decoded.canceled = in.flag();
    if (in.field() == 5) decoded.compact_revision = in.int64();
    if (in.field() == 6) decoded.cancel_reason = in.bytes();
    if (in.field() == 7) decoded.fragment = in.flag();
    if (in.field() == 11) decoded.events.push_back(in.bytes());
  }
  if (!in.ok()) return undecodable_response();
  return decoded;
}

}  // namespace

std::string watch_request(std::int64_t revision) {
  constexpr ByteView kAllKeys("\0", 1);
  std::string create, request;
  PbWriter out(create);
  out.put_bytes(1, kAllKeys);
  out.put_bytes(2, kAllKeys);
  out.put_varint(3, static_cast<std::uint64_t>(revision));
  out.put_varint(8, 1);  // Without fragments, 1,000 revisions of any size arrive as one message.
  PbWriter(request).put_bytes(1, create);
  return request;
}

Result<> ChangeDecoder::take(ByteView response, MonoTime arrived, std::deque<Change>& out) {
  TRUSS_ASSIGN(const WatchResponse decoded, decode_watch_response(response));
  if (decoded.compact_revision > 0) {
    return fail(Code::kOutOfRange, "revision " + std::to_string(open_.revision) +
                                       " was compacted before it could be archived");
  }
  if (decoded.canceled)
    return fail(Code::kAborted,
                "the member canceled the archiver's watch: " + std::string(decoded.cancel_reason));
  created_ = created_ || decoded.created;
  if (decoded.events.empty()) return {};
  TRUSS_ASSIGN(const std::int64_t newest, number_in(decoded.header, 3));
  if (!std::exchange(in_fragments_, decoded.fragment)) open_.from_history = newest > open_.revision;
  for (const ByteView event : decoded.events) TRUSS_TRY(take_event(event, arrived, out));
  if (!decoded.fragment) close_revision(out);  // A fragment can end inside a transaction.
  return {};
}

Result<> ChangeDecoder::take_event(ByteView event, MonoTime arrived, std::deque<Change>& out) {
  bool deleted = false;
  ByteView pair;
  FieldReader in(event);
  while (in.next()) {
    if (in.field() == 1) deleted = in.flag();
    if (in.field() == 2) pair = in.bytes();
  }
  auto kv = schema::decode_key_value(pair);
  if (!in.ok() || !kv) return undecodable_response();
  const std::int64_t revision = std::exchange(kv->mod_revision, 0);
  if (revision > open_.revision && !open_.records.empty()) close_revision(out);
  if (revision != open_.revision) {
    return fail(Code::kDataLoss, "the watch delivered revision " + std::to_string(revision) +
                                     " instead of " + std::to_string(open_.revision));
  }
  open_.arrived = arrived;
  add_record(open_.records, deleted ? Tag::kDelete : Tag::kPut,
             deleted ? kv->key : canonical(*kv, buffer_));
  if (!deleted && kv->lease != 0) open_.leases.push_back(kv->lease);
  return {};
}

void ChangeDecoder::close_revision(std::deque<Change>& out) {
  out.push_back(std::exchange(open_, Change{.revision = open_.revision + 1}));
}

}  // namespace truss::archive
