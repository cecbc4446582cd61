#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <string>
#include <vector>

#include "truss/server/callbacks.h"
#include "truss/server/vocabulary.h"

namespace truss::server {

enum class DowngradeAction : std::uint8_t { kValidate = 0, kEnable = 1, kCancel = 2 };

/// Changes of the members, and of who leads them. Thread: any.
class Cluster {
 public:
  virtual ~Cluster() = default;

  /// Membership changes; the answer's `members` is the list as of applying it.
  virtual void add(std::vector<std::string> peer_urls, bool learner, ApplyCallback done) = 0;
  virtual void remove(raft::NodeId id, ApplyCallback done) = 0;
  virtual void update(raft::NodeId id, std::vector<std::string> peer_urls, ApplyCallback done) = 0;
  /// On another member than the leader it is passed on to the leader; also on behalf of a peer
  /// (`POST /members/promote/<id>`: member_not_found 404, member_not_learner and learner_not_ready
  /// 412, anything else 500).
  virtual void promote(raft::NodeId id, ApplyCallback done) = 0;
  virtual void move_leader(raft::NodeId target, DoneCallback done) = 0;
};

/// Thread: any.
class Downgrades {
 public:
  using VersionCallback = absl::AnyInvocable<void(Result<std::string>)>;
  virtual ~Downgrades() = default;

  /// Prepares the cluster for going back to the release before its own: once enabled, the leader
  /// lowers the cluster version, members make their directories fit for the older release, and when
  /// all of them run it the downgrade is over. `version`: `3.5` or `3.5.0`, nothing to cancel.
  /// Answers the cluster version as the level shows it: `3.6.0` up to 3.5, later `3.6`.
  /// Errors: downgrade_version_format, downgrade_no_version, downgrade_target,
  /// downgrade_in_process; up to 3.5 no_downgrade; those of a read and of a proposal.
  virtual void downgrade(DowngradeAction action, const std::string& version,
                         VersionCallback done) = 0;
};

}  // namespace truss::server
