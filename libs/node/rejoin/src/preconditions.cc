#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "rejoin_support.h"
#include "truss/cluster/revision_bump.h"
#include "truss/rejoin/rejoin.h"

/// The checks that Rejoin makes before it changes the cluster.
namespace truss::rejoin {
namespace {

bool share_a_url(const std::vector<std::string>& a, const std::vector<std::string>& b) {
  return std::find_first_of(a.begin(), a.end(), b.begin(), b.end()) != a.end();
}

/// Returns how many of `members` respond at one of their URLs. Waits for `enough` of them at most.
std::size_t count_responding(const Rejoin::Environment& env,
                             const std::vector<client::Member>& members, std::size_t enough) {
  std::vector<std::string> urls;
  std::map<std::string, std::uint64_t> owners;
  for (const client::Member& member : members) {
    for (const std::string& url : member.peer_urls) {
      urls.push_back(url);
      owners[tidy_url(url)] = member.id;
    }
  }
  const auto query = [&queries = env.queries, owners](const std::string& url, auto done) {
    queries.members(url, kRejoinQueryTimeout,
                    [id = owners.at(url),
                     answer = std::move(done)](const Result<cluster::PeerMembers>& list) mutable {
                      answer(list.transform([id](const auto&) { return id; }));
                    });
  };
  // The poll may outlive this call, so its predicate owns its state.
  auto is_enough = [enough, seen = std::set<std::uint64_t>()](const auto& id) mutable {
    if (id) seen.insert(*id);
    return seen.size() >= enough;
  };
  std::set<std::uint64_t> responding;
  for (const auto& id : query_all<std::uint64_t>(env.executor, urls, query, is_enough)) {
    if (id) responding.insert(*id);
  }
  return responding.size();
}

/// No server is older than its cluster's version, so a server of that version is the oldest one.
bool is_oldest_server(const Result<cluster::PeerVersions>& versions) {
  const auto own = versions ? cluster::parse_version(versions->server) : std::nullopt;
  const auto agreed = versions ? cluster::parse_version(versions->cluster) : std::nullopt;
  return own && agreed && own->minor_only() == agreed->minor_only();
}

/// Ends a poll of `urls` once half of them have given a `decisive` answer. A server at a voter's
/// URL may have founded another cluster, but fewer than half can have while this one has a quorum.
template <class Decisive>
auto confirmed_by_half(const std::vector<std::string>& urls, Decisive decisive) {
  return [left = (urls.size() + 1) / 2, decisive](const auto& answer) mutable {
    return decisive(answer) && --left == 0;
  };
}

}  // namespace

Result<> Rejoin::check_not_running(const cluster::Member* self) const {
  std::vector<std::string> urls = own_urls();
  if (self != nullptr && self->peer_urls != urls) {
    urls.insert(urls.end(), self->peer_urls.begin(), self->peer_urls.end());
  }
  const auto responds = [](const MemberList& list) { return list.has_value(); };
  if (std::ranges::none_of(member_lists_at(urls, responds), responds)) return {};
  return refuse("--rejoin: " + config_.name +
                " is running and responds at its peer URL; stop it first, or check --name");
}

/// Checks that the cluster will accept the new identity after `old` has been removed, because that
/// removal makes the member's old data directory useless. The rules are those of Reconfiguration.
Result<> Rejoin::check_can_return(const std::vector<client::Member>& members,
                                  const client::Member& old) const {
  std::uint32_t learners = 0;
  std::vector<client::Member> other_voters;
  std::vector<std::string> voter_urls;
  for (const client::Member& other : members) {
    if (other.id == old.id) continue;
    const bool is_namesake = other.name == config_.name && old.name != config_.name;
    if (is_namesake || share_a_url(other.peer_urls, own_urls())) {
      return refuse("this member's name and peer URLs match two members, " +
                    cluster::id_text(old.id) + " and " + cluster::id_text(other.id) +
                    "; check --name and --initial-advertise-peer-urls");
    }
    if (other.is_learner) {
      ++learners;
      continue;
    }
    other_voters.push_back(other);
    voter_urls.insert(voter_urls.end(), other.peer_urls.begin(), other.peer_urls.end());
  }
  const std::size_t voters = other_voters.size();
  TRUSS_ASSIGN(const cluster::CompatLevel level, check_version(voter_urls));
  const std::uint32_t limit = level < cluster::CompatLevel::k36 ? 1 : config_.max_learners;
  if (learners >= limit && old.is_learner && !was_voter()) {
    return refuse("the cluster has no free learner slot (the limit is " + std::to_string(limit) +
                  "); promote or remove a learner");
  }
  // Unless all voters are needed, those that respond must be a majority even with one more member.
  const bool needs_all =
      (level == cluster::CompatLevel::k34 && config_.strict_reconfig_check) || voters == 1;
  const std::size_t needed = needs_all ? voters : (voters + 1) / 2 + 1;
  if (voters == 1 && !old.is_learner) {
    return refuse(std::string("a cluster of two has no quorum without this member; restart the "
                              "other member once with "
                              "--force-new-cluster ") +
                  cluster::kRevisionBumpFlags +
                  ", and add this member again (see docs/guides/disaster-recovery.md)");
  }
  const std::size_t responding = count_responding(env_, other_voters, needed);
  if (responding >= needed) return {};
  return fail(Code::kUnavailable,
              "only " + std::to_string(responding) + " of the " + std::to_string(voters) +
                  " other voting members respond, but adding a member requires " +
                  std::to_string(needed));
}

/// Checks that this member can join at the cluster's version. Returns the lowest level of the
/// servers, whose rules apply to a membership change even if the cluster's version is still 3.0.
Result<cluster::CompatLevel> Rejoin::check_version(const std::vector<std::string>& urls) const {
  const auto versions = query_all<cluster::PeerVersions>(
      env_.executor, urls,
      [this](const auto& url, auto done) {
        env_.queries.version(url, kRejoinQueryTimeout, std::move(done));
      },
      confirmed_by_half(urls, is_oldest_server));
  std::optional<cluster::Version> agreed;
  std::optional<cluster::Version> oldest;
  std::vector<std::string> responding;
  for (std::size_t i = 0; i < urls.size(); ++i) {
    const auto& response = versions[i];
    if (response || response.error().code == Code::kCanceled) responding.push_back(urls[i]);
    if (!response) continue;
    const auto own = cluster::parse_version(response->server);
    if (own && (!oldest || *own < *oldest)) oldest = own;
    const auto version = cluster::parse_version(response->cluster);
    if (version && (!agreed || *version > *agreed)) agreed = version->minor_only();
  }
  if (!agreed) return fail(Code::kUnavailable, "no other member reports the cluster's version");
  const cluster::CompatLevel highest = config_.compat.value_or(cluster::kNewestLevel);
  if (*agreed > cluster::version_of(highest).minor_only()) {
    return refuse("the cluster's version is newer than this member's compatibility level " +
                  std::string(cluster::level_name(highest)) +
                  "; run the archive or image for that version, or check --compat");
  }
  // The response is linearizable, so all members of a cluster give the same one.
  const auto downgrades = query_all<bool>(
      env_.executor, responding,
      [this](const auto& url, auto done) {
        env_.queries.downgrade_enabled(url, kRejoinQueryTimeout, std::move(done));
      },
      confirmed_by_half(urls, [](const Result<bool>& enabled) { return enabled.has_value(); }));
  if (std::ranges::any_of(downgrades,
                          [](const auto& enabled) { return enabled.value_or(false); })) {
    return refuse("the cluster is being downgraded; wait until the downgrade has finished");
  }
  return cluster::nearest_level(oldest.value_or(*agreed));
}

}  // namespace truss::rejoin
