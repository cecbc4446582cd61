#pragma once

#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

#include "truss/common/bytes.h"
#include "truss/net/call.h"

namespace truss::proxy {

/// The parameters of a watch, except its start revision. Watches with equal parameters can share
/// one upstream watch.
struct WatchTerms {
  std::string key;
  std::string range_end;
  std::vector<int> filters;
  bool prev_kv = false;
  bool fragment = false;
  bool needs_leader = false;

  auto operator<=>(const WatchTerms&) const = default;
};

/// A WatchResponse from the cluster, with the fields that the proxy needs in order to forward it.
struct WatchUpdate {
  SharedBytes bytes;  ///< the whole encoded message
  std::int64_t id = 0;
  std::int64_t revision = 0;  ///< revision in the header
  bool created = false;
  bool canceled = false;
  bool fragment = false;  ///< more events of the same revisions follow
  std::int64_t compact_revision = 0;
  std::string cancel_reason;
  std::int64_t first = 0;     ///< revision of the first event; 0 if there are no events
  std::int64_t last = 0;      ///< revision of the last event
  std::size_t revisions = 0;  ///< how many revisions have events

  bool has_events() const { return first != 0; }
};

/// Decodes a WatchResponse into `out`. Returns false if the message is malformed.
bool read_update(SharedBytes bytes, WatchUpdate& out);

/// Whether a response has several revisions and is too large for a default gRPC client, or has a
/// header that may cover later events. An etcd member sends both to a watch that catches up.
bool needs_split(const WatchUpdate& update);

/// Divides a response with events between its revisions, into parts below 4 MiB where possible. The
/// header of each part has the revision of its last event.
std::vector<WatchUpdate> split_update(const WatchUpdate& update);

/// Returns the WatchResponse `message` without the events before revision `from`.
SharedBytes later_events(const SharedBytes& message, std::int64_t from);

}  // namespace truss::proxy
