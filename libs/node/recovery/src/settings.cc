#include "truss/recovery/settings.h"

#include <algorithm>
#include <set>

#include "truss/cluster/membership.h"

namespace truss::recovery {

ClusterId cluster_id(const std::vector<Member>& founders) {
  std::vector<raft::NodeId> ids;
  for (const Member& member : founders) ids.push_back(member.id);
  return cluster::compute_cluster_id(std::move(ids));
}

Result<std::vector<Member>> configured_members(const Settings& config) {
  InitialCluster cluster = config.initial_cluster;
  if (cluster.empty()) cluster[config.name] = config.advertise_peer_urls;
  std::vector<Member> members;
  std::set<std::string> seen;
  for (const auto& [name, urls] : cluster) {
    Member member{.id = cluster::compute_member_id(urls, config.initial_cluster_token)};
    member.name = name;
    member.peer_urls = urls;
    std::sort(member.peer_urls.begin(), member.peer_urls.end());
    for (const std::string& url : urls) {
      if (seen.insert(url).second) continue;
      return fail(
          Code::kInvalidArgument,
          "initial cluster " + cluster::initial_cluster_text(cluster) + " has duplicate url");
    }
    members.push_back(std::move(member));
  }
  std::sort(members.begin(), members.end(),
            [](const Member& a, const Member& b) { return a.id < b.id; });
  return members;
}

std::vector<raft::Entry> bootstrap_entries(const Settings& config, ClusterId cluster) {
  const auto members = configured_members(config);
  if (!members || cluster_id(*members) != cluster) return {};
  return cluster::founding_entries(*members);
}

}  // namespace truss::recovery
