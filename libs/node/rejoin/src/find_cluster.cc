#include <algorithm>
#include <utility>

#include "rejoin_support.h"
#include "truss/recovery/lost_data.h"
#include "truss/rejoin/rejoin.h"

/// The part of Rejoin that finds the running cluster among the peers of --initial-cluster.
namespace truss::rejoin {

cluster::ClusterId bootstrap_cluster_id(const server::Config& config) {
  std::vector<raft::NodeId> ids;
  for (const auto& [name, urls] : config.initial_cluster) {
    ids.push_back(cluster::compute_member_id(urls, config.initial_cluster_token));
  }
  return cluster::compute_cluster_id(std::move(ids));
}

std::vector<Rejoin::MemberList> Rejoin::member_lists_at(
    const std::vector<std::string>& urls, std::function<bool(const MemberList&)> decisive) const {
  const auto query = [this](const auto& url, auto done) {
    env_.queries.members(url, kRejoinQueryTimeout, std::move(done));
  };
  return query_all<cluster::PeerMembers>(env_.executor, urls, query, std::move(decisive));
}

/// The cluster's ID cannot be computed from the flags after the cluster has grown or been restored.
/// A member that is configured to bootstrap therefore also accepts a cluster with another ID, but
/// only if that cluster lists the member by name or is waiting for it. A list in which this member
/// has run is preferred, because the others may be outdated.
std::optional<cluster::PeerMembers> Rejoin::find_cluster() const {
  std::vector<std::string> others;
  for (const auto& [name, urls] : config_.initial_cluster) {
    if (name != config_.name) others.insert(others.end(), urls.begin(), urls.end());
  }
  // A member that is joining or rejoining accepts a cluster with any ID.
  const bool expects_any = !config_.new_cluster || has_begun() || is_marked_wiped();
  const auto is_acceptable = [&](const MemberList& list) {
    if (!list || std::ranges::none_of(list->members, server::has_run)) return false;
    const cluster::Member* self = find_self(list->members);
    const bool knows_self = self != nullptr && (self->name == config_.name || self->name.empty());
    return expects_any || knows_self || list->cluster == bootstrap_cluster_id(config_);
  };
  const auto is_preferred = [&](const MemberList& list) {
    const cluster::Member* self = is_acceptable(list) ? find_self(list->members) : nullptr;
    return self != nullptr && server::has_run(*self);
  };
  std::optional<cluster::PeerMembers> found;
  for (MemberList& list : member_lists_at(others, is_preferred)) {
    if (is_preferred(list)) return *std::move(list);
    if (!is_acceptable(list)) continue;
    if (!found || find_self(list->members) != nullptr) found = *std::move(list);
  }
  return found;
}

/// Returns nullopt if the member may be one of the initial members of a new cluster.
Result<std::optional<cluster::PeerMembers>> Rejoin::wait_for_cluster() const {
  auto found = find_cluster();
  if (found || (config_.new_cluster && !has_begun() && !is_marked_wiped())) return found;
  if (config_.initial_cluster.size() <= 1) {
    return refuse(
        "--rejoin: --initial-cluster lists no other member; add the names and peer URLs of the "
        "other members to it");
  }
  env_.logger.warn("no other member of --initial-cluster responds; waiting until one responds", {});
  const MonoTime until = env_.clock.now() + kRejoinTimeout;
  while (!found && env_.clock.now() < until && env_.sleep(kRejoinPause)) found = find_cluster();
  if (found) return found;
  return fail(
      Code::kUnavailable,
      "--rejoin: no other member of --initial-cluster responds; start the other members first");
}

}  // namespace truss::rejoin
