#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "model.h"
#include "truss/common/clock.h"

namespace truss::simulator {

/// One key-value request of a client.
struct Operation {
  Request request;
  std::string member{};
  MonoTime sent{};
  std::int64_t acknowledged_before = 0;  ///< History::acknowledged when the request was sent
  std::optional<Response> response{};    ///< without one, the request may take effect at any time
};

/// One revision, as the first member to apply it reported it.
struct Revision {
  Records changes;
  MonoTime first_seen{};
  std::string member{};
};

/// What one client received for one watch, over all the members on which it resumed the watch.
struct WatchLog {
  std::string key;
  std::string range_end;
  std::int64_t first_revision = 0;
  std::int64_t complete_through = 0;  ///< from the last event or progress notification
  Records events{};
};

struct LeaseLog {
  /// An acknowledged grant or renewal: the lease must live for `ttl` from the time of the request.
  struct Promise {
    MonoTime sent;
    Duration ttl;
  };
  std::vector<Promise> promises;
  MonoTime last_confirmed =
      MonoTime::min();  ///< when the last request that found it alive was sent
  MonoTime revoke_acknowledged = MonoTime::max();
  MonoTime revoke_sent = MonoTime::max();
  std::int64_t revoked_at = 0;                  ///< the revision of an acknowledged revocation
  MonoTime reported_missing = MonoTime::max();  ///< the first response that denied the lease
};

/// Everything that the clients of one run sent and received.
struct History {
  std::deque<Operation> operations;
  std::map<std::int64_t, Revision> revisions;
  std::deque<WatchLog> watches;
  std::map<std::int64_t, LeaseLog> leases;
  /// The periods of more than an election timeout and a heartbeat interval in which all members
  /// were paused. They do not count toward a lease's TTL.
  std::vector<std::pair<MonoTime, MonoTime>> cluster_pauses;
  std::int64_t acknowledged = 1;  ///< the highest revision in a linearizable response
  std::int64_t compaction_sent = 0;
};

struct Violation {
  std::string check;
  std::string what;
};

/// Checks that the history is linearizable, that watches received exactly the events of their
/// ranges, and that no lease ended early or was confirmed after its end. Returns the first
/// violation.
///
/// Revisions give the order of the operations, so no search is needed. Each response must equal the
/// model's response at its revision, and that revision must not be older than one acknowledged
/// before the request was sent. Each revision must be the effect of exactly one earlier request, or
/// of the end of a lease.
std::optional<Violation> check_history(const History& history);

}  // namespace truss::simulator
