#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "health/health.h"
#include "logging/membership_log.h"
#include "requests/request_id.h"
#include "state/live_status.h"
#include "truss/apply/membership.h"
#include "truss/server/config.h"
#include "truss/server/server.h"

namespace truss::server {

/// The identity of this member and the state that the server's components share. Components read
/// the leader, the term or the health here instead of calling each other. Node creates this object
/// before those components, and destroys it after them.
///
/// States: the member is running until shutdown sets `stopping`, which is never cleared.
///
/// Invariants:
/// - The configuration, the IDs and the compatibility level never change. `config` is already
///   limited to what `level` supports.
/// - Each field of `status` is updated separately, so two fields may describe different moments.
///
/// Executor: none. Any thread may use `request_ids`, `status`, `health` and the functions below.
/// After startup, only the apply executor uses `membership_log` and changes `membership`; see that
/// class for the functions that other threads may call.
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
  /// Whether the other voters with disk space form a majority. While that is unknown, returns
  /// whether the cluster has more than two voters.
  bool others_may_have_space() const;
  /// Restarts the member within this process, so that the repairs at startup can fix a corrupt
  /// database. It does so only with automatic repair and in a cluster of one, which is unavailable
  /// until the restart. If this function returns, the caller must end the process.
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
  MembershipLog membership_log{env.logger, env.names, id, config.name, cluster};
  std::atomic<bool> stopping{false};  ///< once set, new requests are rejected
};

}  // namespace truss::server
