#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/clock.h"
#include "truss/server/callbacks.h"
#include "truss/server/vocabulary.h"

namespace truss::server {

enum class DowngradeAction : std::uint8_t { kValidate = 0, kEnable = 1, kCancel = 2 };

/// Whether any other member runs etcd. It is kUnknown if a member has not responded.
enum class EtcdPresence : std::uint8_t { kAbsent, kUnknown, kPresent };

/// Membership changes and leadership transfers. Thread: any.
class Cluster {
 public:
  virtual ~Cluster() = default;

  /// Adds, removes or updates a member. The response's `members` is the member list right after the
  /// change was applied.
  virtual void add(std::vector<std::string> peer_urls, bool learner, ApplyCallback done,
                   const Requester& requester = {}) = 0;
  virtual void remove(raft::NodeId id, ApplyCallback done, const Requester& requester = {}) = 0;
  virtual void update(raft::NodeId id, std::vector<std::string> peer_urls, ApplyCallback done,
                      const Requester& requester = {}) = 0;
  /// Promotes a learner to a voter. A follower forwards the request to the leader. This function
  /// also serves `POST /members/promote/<id>` from peers, where member_not_found maps to status
  /// 404, member_not_learner and learner_not_ready to 412, and any other error to 500.
  virtual void promote(raft::NodeId id, ApplyCallback done, const Requester& requester = {}) = 0;
  virtual void move_leader(raft::NodeId target, DoneCallback done) = 0;
  /// Returns whether a member has responded as etcd does, in a poll that began at `since` or later.
  /// If no such poll has ended, it starts one. While the result is nullopt, the caller asks again.
  virtual std::optional<EtcdPresence> etcd_presence(MonoTime since) = 0;
};

/// The cluster downgrade API. Thread: any.
class Downgrades {
 public:
  using VersionCallback = absl::AnyInvocable<void(Result<std::string>)>;
  virtual ~Downgrades() = default;

  /// Validates, enables or cancels a downgrade to the previous release. Once a downgrade is
  /// enabled, the leader lowers the cluster version and members make their data directories
  /// readable by the older release. The downgrade ends when all members run that release.
  /// `version` is `3.5` or `3.5.0`, and is ignored when cancelling. The result is the cluster
  /// version, formatted as `3.5.0` up to compatibility level 3.5 and as `3.6` at later levels.
  /// Errors: downgrade_version_format, downgrade_no_version, downgrade_target,
  /// downgrade_in_process, no_downgrade (up to level 3.5), and the errors of a linearizable read
  /// and of a proposal.
  virtual void downgrade(DowngradeAction action, const std::string& version, VersionCallback done,
                         const Requester& requester = {}) = 0;
};

}  // namespace truss::server
