#include "write/change_decoder.h"

#include <utility>

#include "format/records.h"
#include "write/source.h"

namespace truss::archive {
namespace {

struct WatchAnswer {
  ByteView header;
  bool created = false;
  bool canceled = false;
  std::int64_t compact_revision = 0;
  ByteView cancel_reason;
  bool fragment = false;
  std::vector<ByteView> events;
};

Result<WatchAnswer> decode_watch_answer(ByteView response) {
  WatchAnswer answer;
  FieldReader in(response);
  while (in.next()) {
    if (in.field() == 1) answer.header = in.bytes();
    if (in.field() == 3) answer.created = in.flag();
    if (in.field() == 4) answer.canceled = in.flag();
    if (in.field() == 5) answer.compact_revision = in.int64();
    if (in.field() == 6) answer.cancel_reason = in.bytes();
    if (in.field() == 7) answer.fragment = in.flag();
    if (in.field() == 11) answer.events.push_back(in.bytes());
  }
  if (!in.ok()) return undecodable_answer();
  return answer;
}

}  // namespace

std::string watch_request(std::int64_t revision) {
  constexpr ByteView kAllKeys("\0", 1);
  std::string create, request;
  PbWriter out(create);
  out.put_bytes(1, kAllKeys);
  out.put_bytes(2, kAllKeys);
  out.put_varint(3, static_cast<std::uint64_t>(revision));
  out.put_varint(8, 1);  // in fragments, or a thousand revisions of any size come as one message
  PbWriter(request).put_bytes(1, create);
  return request;
}

Result<> ChangeDecoder::take(ByteView response, Time arrived, std::deque<Change>& out) {
  TRUSS_ASSIGN(const WatchAnswer answer, decode_watch_answer(response));
  if (answer.compact_revision > 0) {
    return fail(Code::kDataLoss, "revision " + std::to_string(open_.revision) +
                                     " was compacted before it could be archived");
  }
  if (answer.canceled)
    return fail(Code::kAborted, "the watch was canceled: " + std::string(answer.cancel_reason));
  created_ = created_ || answer.created;
  if (answer.events.empty()) return {};
  TRUSS_ASSIGN(const std::int64_t newest, number_in(answer.header, 3));
  if (!std::exchange(in_fragments_, answer.fragment)) open_.from_history = newest > open_.revision;
  for (const ByteView event : answer.events) TRUSS_TRY(take_event(event, arrived, out));
  if (!answer.fragment) close_revision(out);  // a fragment may end inside a transaction
  return {};
}

Result<> ChangeDecoder::take_event(ByteView event, Time arrived, std::deque<Change>& out) {
  bool deleted = false;
  ByteView pair;
  FieldReader in(event);
  while (in.next()) {
    if (in.field() == 1) deleted = in.flag();
    if (in.field() == 2) pair = in.bytes();
  }
  auto kv = schema::decode_key_value(pair);
  if (!in.ok() || !kv) return undecodable_answer();
  const std::int64_t revision = std::exchange(kv->mod_revision, 0);
  if (revision > open_.revision && !open_.records.empty()) close_revision(out);
  if (revision != open_.revision) {
    return fail(Code::kDataLoss, "the watch gave revision " + std::to_string(revision) + " where " +
                                     std::to_string(open_.revision) + " was due");
  }
  open_.seen = arrived;
  add_record(open_.records, deleted ? Tag::kDelete : Tag::kPut,
             deleted ? kv->key : canonical(*kv, room_));
  if (!deleted && kv->lease != 0) open_.leases.push_back(kv->lease);
  return {};
}

void ChangeDecoder::close_revision(std::deque<Change>& out) {
  out.push_back(std::exchange(open_, Change{.revision = open_.revision + 1}));
}

}  // namespace truss::archive
