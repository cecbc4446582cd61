#include "write/change_decoder.h"

#include <utility>

#include "format/records.h"
#include "write/source.h"

namespace truss::archive {
namespace {

struct WatchResponse {
  std::int64_t revision = 0;
  bool created = false;
  bool canceled = false;
  std::int64_t compact_revision = 0;
  ByteView cancel_reason;
  bool fragment = false;
  std::vector<ByteView> events;
};
constexpr auto kWatchResponseLayout = [](auto& response, auto& field) {
  field(1, response.revision, kHeaderRevisionLayout);
  field(3, response.created);
  field(4, response.canceled);
  field(5, response.compact_revision);
  field(6, response.cancel_reason);
  field(7, response.fragment);
  field(11, response.events);
};

struct WatchEvent {
  bool deleted = false;
  ByteView kv;
};
constexpr auto kWatchEventLayout = [](auto& event, auto& field) {
  field(1, event.deleted);
  field(2, event.kv);
};

struct WatchCreateRequest {
  ByteView key;
  ByteView range_end;
  std::int64_t start_revision = 0;
  bool fragment = false;
};
constexpr auto kWatchCreateLayout = [](auto& request, auto& field) {
  field(1, request.key);
  field(2, request.range_end);
  field.required(3, request.start_revision);
  field(8, request.fragment);
};

}  // namespace

std::string watch_request(std::int64_t revision) {
  constexpr ByteView kAllKeys("\0", 1);
  // Without fragments, 1,000 revisions of any size arrive as one message.
  const WatchCreateRequest create{
      .key = kAllKeys, .range_end = kAllKeys, .start_revision = revision, .fragment = true};
  return encode_proto(encode_proto(create, kWatchCreateLayout), kSingleField);
}

Result<> ChangeDecoder::take(ByteView response, MonoTime arrived, std::deque<Change>& out) {
  TRUSS_ASSIGN(const auto decoded, decode_response<WatchResponse>(response, kWatchResponseLayout));
  if (decoded.compact_revision > 0) {
    return fail(Code::kOutOfRange, "revision " + std::to_string(open_.revision) +
                                       " was compacted before it could be archived");
  }
  if (decoded.canceled)
    return fail(Code::kAborted,
                "the member canceled the archiver's watch: " + std::string(decoded.cancel_reason));
  created_ = created_ || decoded.created;
  if (decoded.events.empty()) return {};
  // A response is historical if its header is already beyond the revision that it begins with.
  if (!std::exchange(in_fragments_, decoded.fragment))
    open_.from_history = decoded.revision > open_.revision;
  for (const ByteView event : decoded.events) TRUSS_TRY(take_event(event, arrived, out));
  if (!decoded.fragment) close_revision(out);  // A fragment can end inside a transaction.
  return {};
}

Result<> ChangeDecoder::take_event(ByteView event, MonoTime arrived, std::deque<Change>& out) {
  TRUSS_ASSIGN(const auto in, decode_response<WatchEvent>(event, kWatchEventLayout));
  const bool deleted = in.deleted;
  auto kv = schema::decode_key_value(in.kv);
  if (!kv) return undecodable_response();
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
