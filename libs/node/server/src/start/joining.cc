#include "start/joining.h"

#include <algorithm>
#include <set>

#include "members/version_poll.h"
#include "truss/recovery/lost_data.h"

namespace truss::server {
namespace {

constexpr Duration kFetchTimeout = std::chrono::seconds(10);
constexpr Duration kBootstrapTimeout = std::chrono::seconds(1);
constexpr Version kOldestCluster{3, 0, 0};
constexpr Version kOldestLevel{3, 4, 0};

Unexpected invalid(std::string text) { return fail(Code::kInvalidArgument, std::move(text)); }

/// Peer URLs of all members but that one, sorted.
std::vector<std::string> urls_of_others(const InitialCluster& cluster, const std::string& name) {
  std::vector<std::string> out;
  for (const auto& [other, urls] : cluster) {
    if (other != name) out.insert(out.end(), urls.begin(), urls.end());
  }
  std::sort(out.begin(), out.end());
  return out;
}

Result<> check_config(const Config& config) {
  if (!config.initial_cluster.contains(config.name)) {
    return invalid("couldn't find local name \"" + config.name +
                   "\" in the initial cluster configuration");
  }
  std::set<std::string> seen;
  for (const auto& [name, urls] : config.initial_cluster) {
    for (const std::string& url : urls) {
      if (seen.insert(url).second) continue;
      return invalid("initial cluster " + cluster::initial_cluster_text(config.initial_cluster) +
                     " has duplicate url");
    }
  }
  return {};
}

std::string list_text(const std::vector<std::string>& items) {
  std::string out = "[";
  for (const std::string& item : items) out += (out.size() > 1 ? " " : "") + item;
  return out + "]";
}

/// As Go prints a RaftCluster.
std::string text_of(const PeerMembers& cluster) {
  std::string out = "{ClusterID:" + id_text(cluster.cluster) + " Members:[";
  for (const Member& m : cluster.members) {
    if (out.back() != '[') out += ' ';
    out += "&{ID:" + id_text(m.id) + " RaftAttributes:{PeerURLs:" + list_text(m.peer_urls) +
           " IsLearner:" + (m.is_learner ? "true" : "false") + "} Attributes:{Name:" + m.name +
           " ClientURLs:" + list_text(m.client_urls) + "}}";
  }
  return out + "] RemovedMemberIDs:[]}";
}

/// Finds this member in the cluster's list by its peer URLs. The other members need not be those of
/// --initial-cluster, because the membership may have changed since this member was added. Refusing
/// to start could then leave the cluster without a quorum.
Result<raft::NodeId> match_members(const Config& config, const PeerMembers& cluster,
                                   ClusterInquiry& inquiry) {
  const Member* unmatched = nullptr;
  for (const Member& member : cluster.members) {
    const auto partner = inquiry.find_by_urls(config.initial_cluster, member.peer_urls);
    if (partner == config.initial_cluster.end()) {
      if (unmatched == nullptr) unmatched = &member;
    } else if (partner->first == config.name) {
      return member.id;
    }
  }
  const auto mismatch = [&](const std::string& why) {
    return invalid("error validating peerURLs " + text_of(cluster) + ": " + why);
  };
  if (cluster.members.size() != config.initial_cluster.size()) {
    return mismatch("member count is unequal");
  }
  if (unmatched != nullptr) {
    return mismatch("PeerURLs: no match found for existing member (" + id_text(unmatched->id) +
                    ", " + list_text(unmatched->peer_urls) + ")");
  }
  return mismatch("no match found for this member (" +
                  list_text(config.initial_cluster.at(config.name)) + ")");
}

/// The first member to respond may not have applied this member's addition, and may be unable to
/// until this member runs. In that case, `fetched` is replaced by the list of another member.
Result<raft::NodeId> find_own_id(const Config& config, PeerMembers& fetched,
                                 ClusterInquiry& inquiry) {
  Result<raft::NodeId> self = match_members(config, fetched, inquiry);
  if (self) return self;
  for (auto& list : inquiry.member_lists(fetched.members, kBootstrapTimeout)) {
    if (!list || list->cluster != fetched.cluster) continue;
    if (const auto listed = match_members(config, *list, inquiry)) {
      fetched = *std::move(list);
      return listed;
    }
  }
  return self;
}

std::optional<CompatLevel> level_of(const PolledVersions& answers) {
  std::optional<Version> cluster;
  std::optional<Version> server;
  for (const auto& answer : answers) {
    if (!answer) continue;
    const auto agreed = parse_version(answer->cluster);
    if (agreed && (!cluster || *agreed > *cluster)) cluster = agreed;
    const auto own = parse_version(answer->server);
    if (own && (!server || *own < *server)) server = own;
  }
  if (cluster && *cluster >= kOldestLevel) return truss::cluster::nearest_level(*cluster);
  if (server) return truss::cluster::nearest_level(*server);
  return std::nullopt;
}

/// At least one member names a cluster version, and none a version outside of the window.
/// Source: etcdserver.isCompatibleWithVers.
///
/// Unlike etcd, this also accepts a cluster that has no version yet, because it may need the new
/// member for the quorum that sets one. Its version cannot exceed that of any of its servers.
bool compatible(const PolledVersions& answers, const Version& highest) {
  const auto fits = [&](const Version& v) {
    return v >= kOldestCluster && v.minor_only() <= highest;
  };
  bool some = false;
  for (const auto& answer : answers) {
    if (!answer) continue;
    const auto cluster = parse_version(answer->cluster);
    if (cluster && !fits(*cluster)) return false;
    const auto server = parse_version(answer->server);
    some = some || cluster || (server && fits(*server));
  }
  return some;
}

std::vector<Member> without(std::vector<Member> members, raft::NodeId id) {
  std::erase_if(members, [id](const Member& m) { return m.id == id; });
  return members;
}

Result<CompatLevel> choose_level(const Config& config, const std::vector<Member>& others,
                                 ClusterInquiry& inquiry) {
  const auto answers = inquiry.versions(others, config.request_timeout());
  const Version highest = version_of(config.compat.value_or(cluster::kNewestLevel)).minor_only();
  if (!compatible(answers, highest)) {
    return fail(Code::kFailedPrecondition, "incompatible with current running cluster");
  }
  if (inquiry.downgrade_enabled(others, config.request_timeout())) {
    return fail(Code::kFailedPrecondition,
                "this member cannot join while the cluster is being downgraded; wait for the "
                "downgrade to finish, or cancel it with `etcdctl downgrade cancel`");
  }
  return config.compat.value_or(level_of(answers).value_or(kDefaultLevel));
}

Result<> check_never_ran(const Config& config, raft::NodeId self, const PeerMembers& cluster) {
  for (const Member& member : cluster.members) {
    if (member.id != self || !has_run(member)) continue;
    return fail(Code::kFailedPrecondition, lost_data_advice(config, self));
  }
  return {};
}

}  // namespace

Result<Joining> join_cluster(const Config& config, ClusterInquiry& inquiry) {
  TRUSS_TRY(check_config(config));
  auto fetched =
      inquiry.members(urls_of_others(config.initial_cluster, config.name), kFetchTimeout);
  if (!fetched) return fail("cannot fetch cluster info from peer urls", fetched.error());
  TRUSS_ASSIGN(const raft::NodeId self, find_own_id(config, *fetched, inquiry));
  TRUSS_TRY(check_never_ran(config, self, *fetched));
  // The first member to respond may be lagging.
  for (const auto& list :
       inquiry.member_lists(without(fetched->members, self), kBootstrapTimeout)) {
    if (list && list->cluster == fetched->cluster) TRUSS_TRY(check_never_ran(config, self, *list));
  }
  TRUSS_ASSIGN(const CompatLevel level,
               choose_level(config, without(fetched->members, self), inquiry));
  return Joining{self, fetched->cluster, level, std::move(fetched->members)};
}

std::optional<CompatLevel> ask_level(const Config& config, ClusterInquiry& inquiry) {
  std::vector<Member> others;
  for (const auto& [name, urls] : config.initial_cluster) {
    if (name != config.name) others.push_back({.id = raft::kNoNode, .peer_urls = urls});
  }
  return level_of(inquiry.versions(others, kBootstrapTimeout));
}

Result<> check_not_bootstrapped(const Config& config, const std::vector<Member>& founders,
                                ClusterInquiry& inquiry) {
  const auto self = std::find_if(founders.begin(), founders.end(),
                                 [&](const Member& m) { return m.name == config.name; });
  if (self == founders.end()) return {};
  // All are asked: the first to answer may have lost its data too.
  for (const auto& list : inquiry.member_lists(without(founders, self->id), kBootstrapTimeout)) {
    if (list) TRUSS_TRY(check_never_ran(config, self->id, *list));
  }
  return {};
}

}  // namespace truss::server
