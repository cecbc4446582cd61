#pragma once

#include <functional>
#include <map>

#include "link.h"

namespace truss::client {

/// Finds out whether the member behind a link belongs to the cluster, has a leader and still
/// responds. It probes the member once per second while the link is in use, and is silent
/// otherwise. The result applies to one connection, because the next may reach another server.
/// Thread: the loop.
class Monitor {
 public:
  enum class Health : std::uint8_t {
    kUnknown,
    kReady,
    kLimited,  ///< The member is a learner or has no leader.
    kFailed,
  };
  struct Times {
    Duration late;     ///< After this time without a response, other members are preferred.
    Duration failed;   ///< After this time, the member has failed.
    Duration connect;  ///< A probe that may have to connect gets this much more time.
  };
  /// Calls `changed` when a waiting request should look at this member again.
  Monitor(Loop& loop, Identity& identity, Link& link, Times times, std::function<void()> changed);

  /// Notes that a request wants this member, and starts a probe if one is needed.
  void demand();
  /// Keeps probing until the matching release(), and cancels `stream` if the member fails.
  std::uint64_t hold(net::ClientStream stream = {});
  void release(std::uint64_t hold) { holds_.erase(hold); }
  /// Records the result of a probe, or a failure that a request has found.
  void report(Health health, Error reason);

  Health health() const { return health_; }
  bool is_verified() const { return health_ == Health::kReady || health_ == Health::kLimited; }
  bool is_late() const { return late_; }
  bool failed_since(MonoTime time) const {
    return health_ == Health::kFailed && reported_at_ >= time;
  }
  /// Returns why the member is not ready. The message names the endpoint.
  Error reason() const;

 private:
  struct Sentinel;
  void tick();
  void probe(bool may_repeat = true);
  void identify(const Error& rejection);
  void finish_probe(const Result<SharedBytes>& response, Health health, Error reason);
  void drop_sentinel();

  Loop& loop_;
  Identity& identity_;
  Link& link_;
  const Times times_;
  const std::function<void()> changed_;
  Health health_ = Health::kUnknown;
  Error reason_;
  MonoTime reported_at_;
  std::uint64_t failures_ = 0;  ///< The number of consecutive reports other than kReady.
  bool demanded_ = false;       ///< A request has wanted the member since the last tick.
  bool ticking_ = false;
  bool probing_ = false;
  bool late_ = false;
  TimerId late_timer_ = TimerId::kNone;
  std::shared_ptr<Sentinel> sentinel_;
  std::map<std::uint64_t, net::ClientStream> holds_;
  std::uint64_t last_hold_ = 0;
};

}  // namespace truss::client
