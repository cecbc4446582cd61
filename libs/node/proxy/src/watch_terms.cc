#include "watch_terms.h"

#include <utility>

#include "messages.h"
#include "truss/proto/rpc.pb.h"

namespace truss::proxy {
namespace {

/// Returns the event's kv.mod_revision.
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
      out.last = revision_of_event(in.bytes(), in);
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
