#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "members/health.h"
#include "members/live_status.h"
#include "requests/request_id.h"
#include "truss/apply/membership.h"
#include "truss/server/config.h"
#include "truss/server/server.h"

namespace truss::server {

/// The state that all parts of the server share: configuration, IDs, raft status, membership and
/// the environment. It outlives those parts. Thread: any, unless stated otherwise.
struct ThisMember {
  /// If more heartbeat intervals than this pass between two raft ticks, the process was suspended.
  static constexpr int kTicksOfGap = 3;

  ThisMember(Config configured, const Environment& environment, raft::NodeId self,
             ClusterId cluster_id, CompatLevel compat);

  Clock& clock() const { return env.runtime.clock(); }
  Logger& logger() const { return env.logger; }
  std::shared_ptr<const std::vector<Member>> members() const { return membership.members(); }
  std::vector<Member> other_members() const;
  /// The timeout for a non-urgent query to a peer. It equals the peer dial timeout.
  Duration poll_timeout() const { return std::chrono::seconds(1) + config.election_timeout; }
  /// Whether raft has ticked without interruption for the last two election timeouts.
  bool awake() const;
  /// Whether the other voters with disk space form a majority, or may yet turn out to.
  bool others_may_have_space() const;
  /// Leaves a corrupt database to the repairs of a start. A single member restarts in its process,
  /// because its cluster is down until then. If this function returns, the caller ends the process.
  void restart_if_alone(std::string_view why) const;

  const Config config;
  const DataDir dir;
  const Environment env;
  const raft::NodeId id;
  const ClusterId cluster;
  const CompatLevel level;
  const std::shared_ptr<mvcc::IoBudget> io_budget =
      std::make_shared<mvcc::IoBudget>(config.scrub_bytes_per_second);
  RequestIds request_ids;
  LiveStatus status;
  Health health;
  Membership membership;
  std::atomic<bool> stopping{false};  ///< once set, new requests are rejected
};

}  // namespace truss::server
