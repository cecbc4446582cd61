#include "watch_terms.h"

#include <utility>

#include "messages.h"
#include "truss/proto/rpc.pb.h"

namespace truss::proxy {
namespace {

/// This leaves space for the header and the watch ID below 4 MiB.
constexpr std::size_t kMaxPartBytes = (4u << 20) - 512;
/// The most bytes that the tag and the length of an event add to a response.
constexpr std::size_t kEventFramingBytes = 6;
/// etcd ends a response after this many revisions, but puts the current revision in its header.
constexpr std::size_t kEtcdBatchRevisions = 1000;

using WatchEvents = google::protobuf::RepeatedPtrField<mvccpb::Event>;

/// Returns the index after the last event of the part that starts at `first`.
int end_of_part(const WatchEvents& events, int first) {
  std::size_t bytes = 0;
  int revision_start = first;
  for (int i = first; i < events.size(); ++i) {
    if (events[i].kv().mod_revision() != events[revision_start].kv().mod_revision())
      revision_start = i;
    bytes += events[i].ByteSizeLong() + kEventFramingBytes;
    if (bytes > kMaxPartBytes && revision_start > first) return revision_start;
  }
  return events.size();
}

/// Returns the revision of an encoded Event: `mod_revision` (field 3) of its `kv` (field 2).
std::int64_t revision_of_event(ByteView event, FieldReader& outer) {
  std::int64_t revision = 0;
  FieldReader in(event, outer);
  while (in.next()) {
    if (in.field() != 2) continue;
    FieldReader kv(in.bytes(), in);
    while (kv.next()) {
      if (kv.field() == 3) revision = kv.int64();
    }
  }
  return revision;
}

/// Decodes one field of a WatchResponse. Field 11 is the repeated field `events`.
void read_field(FieldReader& in, WatchUpdate& out) {
  switch (in.field()) {
    case 2:
      out.id = in.int64();
      break;
    case 3:
      out.created = in.flag();
      break;
    case 4:
      out.canceled = in.flag();
      break;
    case 5:
      out.compact_revision = in.int64();
      break;
    case 6:
      out.cancel_reason = in.bytes();
      break;
    case 7:
      out.fragment = in.flag();
      break;
    case 11:
      if (const std::int64_t revision = revision_of_event(in.bytes(), in); revision != out.last) {
        out.last = revision;
        ++out.revisions;
      }
      if (out.first == 0) out.first = out.last;
      break;
    default:
      break;
  }
}

}  // namespace

bool read_update(SharedBytes bytes, WatchUpdate& out) {
  out.bytes = std::move(bytes);
  out.revision = revision_of(out.bytes.view());
  FieldReader in(out.bytes.view());
  while (in.next()) read_field(in, out);
  return in.ok();
}

bool needs_split(const WatchUpdate& update) {
  if (update.revisions < 2) return false;
  return update.bytes.size() > kMaxPartBytes ||
         (update.revisions >= kEtcdBatchRevisions && update.revision > update.last);
}

std::vector<WatchUpdate> split_update(const WatchUpdate& update) {
  etcdserverpb::WatchResponse response;
  if (!parse(response, update.bytes.view())) return {update};
  WatchEvents events;
  events.Swap(response.mutable_events());
  std::vector<WatchUpdate> parts;
  for (int next = 0; next < events.size();) {
    const int end = end_of_part(events, next);
    etcdserverpb::WatchResponse part = response;
    part.mutable_header()->set_revision(events[end - 1].kv().mod_revision());
    for (; next < end; ++next) part.add_events()->Swap(&events[next]);
    read_update(serialize(part), parts.emplace_back());
  }
  return parts;
}

SharedBytes later_events(const SharedBytes& message, std::int64_t from) {
  etcdserverpb::WatchResponse response;
  if (!parse(response, message.view())) return message;
  auto& events = *response.mutable_events();
  int early = 0;
  while (early < events.size() && events[early].kv().mod_revision() < from) ++early;
  events.DeleteSubrange(0, early);
  return serialize(response);
}

}  // namespace truss::proxy
