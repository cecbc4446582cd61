#pragma once

#include <string>

#include "serve/proposer.h"

namespace truss::server {

/// Serves requests to downgrade the cluster to the previous release. Thread: any.
/// Source: etcdserver/v3_server.go, etcdserver/version.
class DowngradeRequests final : public Downgrades {
 public:
  DowngradeRequests(ThisMember& member, Proposer& proposer)
      : member_(member), proposer_(proposer) {}

  void downgrade(DowngradeAction action, const std::string& version, VersionCallback done,
                 const Requester& requester = {}) override;
  /// Reports whether a downgrade is in progress, after a linearizable read.
  void enabled(absl::AnyInvocable<void(Result<bool>)> done);
  /// Replicates the start of a downgrade to `target`, or the end of one if `target` is empty.
  void set(const std::string& target, ApplyCallback done, const Requester& requester = {});

 private:
  /// Errors: downgrade_no_version, downgrade_target, downgrade_in_process, no_downgrade.
  Result<> check(DowngradeAction action, const Version& target) const;

  ThisMember& member_;
  Proposer& proposer_;
};

}  // namespace truss::server
