#pragma once

#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

#include "truss/common/bytes.h"
#include "truss/net/call.h"

namespace truss::proxy {

/// What makes watches alike, but for where they start: one watch of the cluster can serve them all.
struct WatchTerms {
  std::string key;
  std::string range_end;
  std::vector<int> filters;
  bool prev_kv = false;
  bool fragment = false;
  bool needs_leader = false;

  auto operator<=>(const WatchTerms&) const = default;
};

/// An answer of the cluster, as far as it concerns who passes it on.
struct WatchNews {
  SharedBytes bytes;  ///< of the whole message
  std::int64_t id = 0;
  std::int64_t revision = 0;  ///< of the header
  bool created = false;
  bool canceled = false;
  bool fragment = false;  ///< more of the same revisions follows
  std::int64_t compact_revision = 0;
  std::string cancel_reason;
  std::int64_t first = 0;  ///< revision of the first event; 0: there is none
  std::int64_t last = 0;   ///< ... and of the last

  bool has_events() const { return first != 0; }
};

/// False if the message is malformed.
bool read_news(SharedBytes bytes, WatchNews& out);

/// The events from revision `from` on.
SharedBytes later_events(const SharedBytes& message, std::int64_t from);

}  // namespace truss::proxy
