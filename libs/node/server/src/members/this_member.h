#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "members/live_status.h"
#include "members/membership.h"
#include "members/paths.h"
#include "requests/request_id.h"
#include "truss/server/server.h"

namespace truss::server {

/// The member that this server is, as each of its parts sees it: how it was configured, who it is,
/// where it stands, who else is there, and all outside that it touches. Outlives the parts.
/// Thread: any, where nothing else is said.
struct ThisMember {
  /// More heartbeat intervals than this between two ticks of raft, and the member slept.
  static constexpr int kTicksOfGap = 3;

  ThisMember(Config configured, const Environment& environment, raft::NodeId self,
             ClusterId cluster_id, CompatLevel compat);

  Clock& clock() const { return env.runtime.clock(); }
  Logger& logger() const { return env.logger; }
  std::shared_ptr<const std::vector<Member>> members() const { return membership.members(); }
  std::vector<Member> other_members() const;
  /// For a question to a peer that isn't urgent: as long as a peer may take to be dialled.
  Duration poll_timeout() const { return std::chrono::seconds(1) + config.election_timeout; }
  /// Its ticks have run for two election time-outs.
  bool awake() const;

  const Config config;
  const DataDir dir;
  const Environment env;
  const raft::NodeId id;
  const ClusterId cluster;
  const CompatLevel level;
  RequestIds request_ids;
  LiveStatus status;
  Membership membership;
  std::atomic<bool> stopping{false};  ///< takes no more requests
};

}  // namespace truss::server
