#pragma once

#include <optional>
#include <string>
#include <vector>

#include "divergence/corruption.h"
#include "members/version_poll.h"
#include "truss/common/executor.h"
#include "truss/common/log.h"
#include "truss/server/vocabulary.h"

namespace truss::server {

/// Queries the members of a cluster before this member runs. Each call blocks until it has a
/// result. The members are queried concurrently, and a `decisive` answer ends the wait for the
/// others; see PeerPoll.
///
/// Thread: the one that starts the server. `executor` is used only for waiting.
class ClusterInquiry {
 public:
  ClusterInquiry(PeerQueries& queries, Executor& executor, Clock& clock, Logger& logger)
      : queries_(queries), executor_(executor), clock_(clock), logger_(logger) {}

  /// Returns the member list from the first URL that responds with one.
  /// Errors: no URL responded, or the list is empty. Source: etcdserver.getClusterFromRemotePeers.
  Result<PeerMembers> members(const std::vector<std::string>& urls, Duration timeout);
  /// Returns the member list of each of `members`.
  std::vector<Result<PeerMembers>> member_lists(const std::vector<Member>& members,
                                                Duration timeout,
                                                PeerPoll<PeerMembers>::Decisive decisive);
  /// Returns the versions of each of `members`, or nullopt for a member that did not respond.
  std::vector<std::optional<PeerVersions>> versions(const std::vector<Member>& members,
                                                    Duration timeout, DecisiveVersions decisive);
  /// Returns each member's hash of its data at the revision of `own`, until one differs from it.
  std::vector<PeerHash> hashes(const std::vector<Member>& members, ClusterId cluster,
                               const mvcc::HashKv& own, Duration timeout);
  /// Returns whether the first member that responds reports a downgrade, or false if none responds.
  bool downgrade_enabled(const std::vector<Member>& members, Duration timeout);
  /// Finds the member of `cluster` that has these URLs, or returns `cluster.end()`. URLs are
  /// compared as text, and then by their resolved addresses. A pod's DNS records appear after the
  /// pod, so the lookups are repeated each second while no member matches and a name is unknown.
  /// All lookups of one ClusterInquiry share a limit of 30 s.
  InitialCluster::const_iterator find_by_urls(const InitialCluster& cluster,
                                              const std::vector<std::string>& urls);
  /// Returns whether two sets of URLs are equal, compared as in find_by_urls().
  bool same_urls(const std::vector<std::string>& a, const std::vector<std::string>& b);

 private:
  bool resolve_alike(std::vector<std::string> a, std::vector<std::string> b);
  void pause_for_names();
  std::optional<std::string> resolve(const std::string& url);

  PeerQueries& queries_;
  Executor& executor_;
  Clock& clock_;
  Logger& logger_;
  std::optional<MonoTime> resolve_until_;
  bool name_unknown_ = false;  ///< a lookup has failed since the last pause
};

}  // namespace truss::server
