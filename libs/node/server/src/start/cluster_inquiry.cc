#include "start/cluster_inquiry.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <future>

#include "members/version_poll.h"
#include "truss/common/await.h"
#include "truss/common/spelling.h"
#include "truss/recovery/peer_poll.h"

namespace truss::server {
namespace {

constexpr Duration kResolveLimit = std::chrono::seconds(30);
constexpr Duration kBetweenResolves = std::chrono::seconds(1);

/// Calls `ask` with a callback, and returns the value that the callback receives.
template <class T, class Ask>
T wait_for(Executor& executor, Ask ask) {
  std::promise<T> promise;
  auto future = promise.get_future();
  ask([promise = std::move(promise)](T answer) mutable { promise.set_value(std::move(answer)); });
  return await(executor, std::move(future));
}

}  // namespace

Result<PeerMembers> ClusterInquiry::members(const std::vector<std::string>& urls,
                                            Duration timeout) {
  const auto has_members = [](const Result<PeerMembers>& list) {
    return list && !list->members.empty();
  };
  auto lists = member_lists(one_target_per_url(urls), timeout, has_members);
  std::string problem = "could not retrieve cluster information from the given URLs";
  for (std::size_t i = 0; i < urls.size(); ++i) {
    if (has_members(lists[i])) return std::move(lists[i]);
    if (lists[i]) {
      problem = "failed to get raft cluster member(s) from the given URLs (" + urls[i] +
                " lists no members)";
    } else if (lists[i].error().code != Code::kCanceled) {
      logger_.warn("failed to get cluster response",
                   {{"address", urls[i] + "/members"}, {"error", lists[i].error().message}});
    }
  }
  return fail(Code::kUnavailable, std::move(problem));
}

std::vector<Result<PeerMembers>> ClusterInquiry::member_lists(
    const std::vector<Member>& members, Duration timeout,
    PeerPoll<PeerMembers>::Decisive decisive) {
  using Poll = PeerPoll<PeerMembers>;
  const auto question = [&queries = queries_, timeout](const std::string& url,
                                                       Poll::Answer answer) {
    queries.members(url, timeout, std::move(answer));
  };
  return wait_for<std::vector<Result<PeerMembers>>>(executor_, [&](auto done) {
    Poll::begin(members, question, std::move(done), std::move(decisive));
  });
}

std::vector<std::optional<PeerVersions>> ClusterInquiry::versions(
    const std::vector<Member>& members, Duration timeout, DecisiveVersions decisive) {
  return wait_for<std::vector<std::optional<PeerVersions>>>(executor_, [&](auto done) {
    poll_versions(queries_, members, timeout, std::move(done), std::move(decisive));
  });
}

std::vector<PeerHash> ClusterInquiry::hashes(const std::vector<Member>& members, ClusterId cluster,
                                             const mvcc::HashKv& own, Duration timeout) {
  return wait_for<std::vector<PeerHash>>(executor_, [&](auto done) {
    poll_hashes(queries_, members, cluster, own.hash_revision, timeout, std::move(done),
                differs_from(own));
  });
}

bool ClusterInquiry::downgrade_enabled(const std::vector<Member>& members, Duration timeout) {
  using Poll = PeerPoll<bool>;
  const auto question = [&queries = queries_, timeout](const std::string& url,
                                                       Poll::Answer answer) {
    queries.downgrade_enabled(url, timeout, std::move(answer));
  };
  const auto answers = wait_for<std::vector<Result<bool>>>(executor_, [&](auto done) {
    Poll::begin(members, question, std::move(done),
                [](const Result<bool>& answer) { return answer.has_value(); });
  });
  return std::ranges::any_of(answers, [](const auto& answer) { return answer.value_or(false); });
}

/// Compares the URLs as text, and then by their resolved addresses. A pod's DNS records appear
/// after the pod, so the lookups are repeated while a name is unknown, for up to kResolveLimit.
InitialCluster::const_iterator ClusterInquiry::find_by_urls(const InitialCluster& cluster,
                                                            const std::vector<std::string>& urls) {
  auto found = std::find_if(cluster.begin(), cluster.end(), [&](const auto& member) {
    return canonical_urls(member.second) == canonical_urls(urls);
  });
  while (found == cluster.end()) {
    name_unknown_ = false;
    found = std::find_if(cluster.begin(), cluster.end(),
                         [&](const auto& member) { return resolve_alike(urls, member.second); });
    if (found != cluster.end() || !name_unknown_) break;
    pause_for_names();
  }
  return found;
}

bool ClusterInquiry::same_urls(const std::vector<std::string>& a,
                               const std::vector<std::string>& b) {
  InitialCluster alone;
  alone.emplace("", b);
  return find_by_urls(alone, a) != alone.cend();
}

/// Returns whether both lists resolve to the same addresses. Returns false if a lookup fails.
bool ClusterInquiry::resolve_alike(std::vector<std::string> a, std::vector<std::string> b) {
  if (a.size() != b.size()) return false;
  for (std::vector<std::string>* urls : {&a, &b}) {
    for (std::string& url : *urls) {
      auto resolved = resolve(tidy_url(url));
      if (!resolved) return false;
      url = *std::move(resolved);
    }
  }
  return canonical_urls(std::move(a)) == canonical_urls(std::move(b));
}

void ClusterInquiry::pause_for_names() {
  wait_for<bool>(executor_, [&](auto done) {
    executor_.post_at(clock_.now() + kBetweenResolves,
                      [wake = std::move(done)]() mutable { wake(true); });
  });
}

std::optional<std::string> ClusterInquiry::resolve(const std::string& url) {
  if (url.starts_with("unix")) return url;
  const MonoTime now = clock_.now();
  if (!resolve_until_) resolve_until_ = now + kResolveLimit;
  if (now >= *resolve_until_) return std::nullopt;
  auto answer = wait_for<Result<std::string>>(
      executor_, [&](auto done) { queries_.resolve(url, *resolve_until_ - now, std::move(done)); });
  if (answer) return *std::move(answer);
  const Code why = answer.error().code;
  if (why != Code::kInvalidArgument && why != Code::kCanceled) name_unknown_ = true;
  logger_.warn("failed to resolve URL Host", {{"url", url}, {"error", answer.error().message}});
  return std::nullopt;
}

}  // namespace truss::server
