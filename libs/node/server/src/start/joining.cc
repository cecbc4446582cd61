#include "start/joining.h"

#include <algorithm>
#include <set>

#include "members/version_poll.h"
#include "truss/common/join.h"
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
  return "[" + join_words(items, " ") + "]";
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
    const std::string urls = join_words(config.initial_cluster.at(config.name), ",");
    return invalid(
        "error validating peerURLs " + text_of(cluster) + ": " + why +
        "; the cluster does not list this member's peer URLs, so run `etcdctl member add " +
        config.name + " --peer-urls=" + urls +
        "` first, or use the URLs that `etcdctl member list` shows for this member");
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
  const auto lists_self = [&](const Result<PeerMembers>& list) {
    const auto own = canonical_urls(config.initial_cluster.at(config.name));
    const auto is_self = [&](const Member& m) { return canonical_urls(m.peer_urls) == own; };
    return list && list->cluster == fetched.cluster && std::ranges::any_of(list->members, is_self);
  };
  for (auto& list : inquiry.member_lists(fetched.members, kBootstrapTimeout, lists_self)) {
    if (!list || list->cluster != fetched.cluster) continue;
    if (const auto listed = match_members(config, *list, inquiry)) {
      fetched = *std::move(list);
      return listed;
    }
  }
  return self;
}

/// Whether the answer has the cluster's current version. A lagging member may report an older one,
/// but the version cannot have risen above that of the member's own server.
bool has_current_version(const Result<PeerVersions>& answer) {
  const auto cluster = answer ? parse_version(answer->cluster) : std::nullopt;
  const auto server = answer ? parse_version(answer->server) : std::nullopt;
  return cluster && server && cluster->minor_only() == server->minor_only();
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
  const Version highest = version_of(config.compat.value_or(cluster::kNewestLevel)).minor_only();
  const auto decides = [&highest](const Result<PeerVersions>& answer) {
    const bool is_unfit =
        answer && parse_version(answer->cluster) && !compatible({*answer}, highest);
    return is_unfit || has_current_version(answer);
  };
  const auto answers = inquiry.versions(others, config.request_timeout(), decides);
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

/// Asks all other `members` whether this member has run, because any one of them may be lagging or
/// may have lost its data too. Only lists of `cluster` count, if it is given.
Result<> ask_never_ran(const Config& config, raft::NodeId self, const std::vector<Member>& members,
                       std::optional<ClusterId> cluster, ClusterInquiry& inquiry) {
  const auto check = [&](const Result<PeerMembers>& list) {
    const bool counts = list && list->cluster == cluster.value_or(list->cluster);
    return counts ? check_never_ran(config, self, *list) : Result<>();
  };
  const auto knows_run = [&](const Result<PeerMembers>& list) { return !check(list); };
  for (const auto& list :
       inquiry.member_lists(without(members, self), kBootstrapTimeout, knows_run)) {
    TRUSS_TRY(check(list));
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
  TRUSS_TRY(ask_never_ran(config, self, fetched->members, fetched->cluster, inquiry));
  TRUSS_ASSIGN(const CompatLevel level,
               choose_level(config, without(fetched->members, self), inquiry));
  return Joining{self, fetched->cluster, level, std::move(fetched->members)};
}

std::optional<CompatLevel> ask_level(const Config& config, ClusterInquiry& inquiry) {
  std::vector<Member> others;
  for (const auto& [name, urls] : config.initial_cluster) {
    if (name != config.name) others.push_back({.id = raft::kNoNode, .peer_urls = urls});
  }
  return level_of(inquiry.versions(others, kBootstrapTimeout, has_current_version));
}

Result<> check_not_bootstrapped(const Config& config, const std::vector<Member>& founders,
                                ClusterInquiry& inquiry) {
  const auto self = std::find_if(founders.begin(), founders.end(),
                                 [&](const Member& m) { return m.name == config.name; });
  if (self == founders.end()) return {};
  return ask_never_ran(config, self->id, founders, std::nullopt, inquiry);
}

}  // namespace truss::server
