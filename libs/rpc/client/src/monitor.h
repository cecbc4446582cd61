#pragma once

#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "link.h"

namespace truss::client {

/// Finds out whether the member behind a link belongs to the cluster, has a leader and still
/// responds. It probes the member once per second while the link is in use, and is silent
/// otherwise. The result applies to one connection, because the next may reach another server.
/// For the same reason, the monitor replaces a connection that has failed or stays leaderless.
/// Silence does not tell a slow member from a frozen one, so the monitor leaves a silent address
/// only for another address of the name that has responded in the meantime.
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
  bool has_failures() const { return failures_ > 0; }
  /// Returns whether several new connections in a row have reached another cluster.
  bool is_foreign() const;
  /// Returns whether the endpoint has failed at each of its addresses, and last at or after `time`.
  bool failed_since(MonoTime time) const {
    return health_ == Health::kFailed && reported_at_ >= time &&
           failures_ > link_.other_addresses();
  }
  /// Returns why the member is not ready. The message names the endpoint.
  Error reason() const;

 private:
  struct Sentinel;
  /// A connection to another address of the name. It lasts until the main connection's probe ends.
  struct Candidate {
    net::Channel* channel = nullptr;
    std::shared_ptr<Sentinel> sentinel = nullptr;
    bool probing = false;
  };
  void tick();
  void probe(bool may_repeat = true);
  void time_probe();
  void probe_candidates_after(Duration silence, MonoTime from);
  void probe_candidate(std::size_t index);
  void follow_former(net::Channel& channel, std::uint64_t last_hold);
  void end_probe();
  bool needs_replacement() const;
  void replace_connection();
  void cancel_holds(std::uint64_t last);
  void identify(const Error& rejection);
  void finish_probe(const Result<SharedBytes>& response, Health health, Error reason);
  std::shared_ptr<Sentinel> open_sentinel(net::Channel& channel);
  void drop_sentinel();

  Loop& loop_;
  Identity& identity_;
  Link& link_;
  const Times times_;
  const std::function<void()> changed_;
  Health health_ = Health::kUnknown;
  Error reason_;
  MonoTime reported_at_;
  MonoTime probed_at_;
  MonoTime quiet_since_;            ///< The probe's start, or the connection's later activity.
  Duration probe_time_{};           ///< How long the last probe took, or zero if it failed.
  std::uint64_t failures_ = 0;      ///< The number of consecutive reports other than kReady.
  std::uint64_t foreign_ = 0;       ///< The number of consecutive responses from another cluster.
  std::uint64_t replacements_ = 0;  ///< The leaderless connections since the last kReady.
  std::optional<MonoTime> unready_since_;  ///< This connection's first report other than kReady.
  std::uint64_t ended_probes_ = 0;  ///< A timer or a response of an ended probe has no effect.
  bool demanded_ = false;           ///< A request has wanted the member since the last tick.
  bool ticking_ = false;
  bool probing_ = false;
  bool late_ = false;
  TimerId late_timer_ = TimerId::kNone;
  TimerId silence_timer_ = TimerId::kNone;
  std::shared_ptr<Sentinel> sentinel_;
  std::map<std::uint64_t, net::ClientStream> holds_;
  std::uint64_t last_hold_ = 0;
  std::vector<Candidate> candidates_;
};

}  // namespace truss::client
