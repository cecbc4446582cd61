#include "members/newcomer_check.h"

#include <algorithm>
#include <cerrno>

#include "truss/recovery/peer_poll.h"

namespace truss::server {
namespace {

/// The probe's timeout, well within etcdctl's default timeout of five seconds.
constexpr Duration kNewcomerTimeout = std::chrono::seconds(2);
/// A request that is repeated within this time skips the check. The time is longer than Kubernetes'
/// maximum restart backoff.
constexpr Duration kOverrideWindow = std::chrono::minutes(10);

/// Returns why a probed URL looks wrong, or an empty string if it may be right. A connection that
/// breaks or stays silent may be right: proxies and forwarded ports do that until the member runs.
std::string url_problem(const Result<PeerMembers>& answer) {
  if (answer)
    return "a member of cluster " + id_text(answer->cluster) + " is already running at this URL";
  const Error& error = answer.error();
  if (error.code == Code::kNotFound || error.code == Code::kUnknown) {
    return "the server at this URL is not a peer listener; check that this is not the client port";
  }
  const std::size_t dial = error.message.find("dial tcp ");
  const bool failed = error.code == Code::kUnavailable && dial != std::string::npos;
  return failed && error.sys_errno != ECONNREFUSED ? error.message.substr(dial) : "";
}

}  // namespace

void NewcomerCheck::check(const std::vector<std::string>& urls, DoneCallback done) {
  if (!needed(urls)) return done({});
  using Poll = PeerPoll<PeerMembers>;
  Poll::begin(
      one_target_per_url(urls),
      [this](const std::string& url, Poll::Answer answer) {
        member_.env.queries.members(url, kNewcomerTimeout, std::move(answer));
      },
      [this, urls,
       done = std::move(done)](const std::vector<Result<PeerMembers>>& answers) mutable {
        done(check_responses(urls, answers));
      },
      [](const Result<PeerMembers>& answer) { return url_problem(answer).empty(); });
}

/// Whether the URLs must be probed. A URL that is already in use is not probed, because applying
/// the change rejects it with etcd's error.
bool NewcomerCheck::needed(const std::vector<std::string>& urls) {
  const auto members = member_.members();
  for (const Member& known : *members) {
    if (known.id != member_.id && !known.is_learner) return false;
    const auto& taken = known.peer_urls;
    if (std::find_first_of(urls.begin(), urls.end(), taken.begin(), taken.end()) != urls.end()) {
      return false;
    }
  }
  const std::lock_guard lock(mutex_);
  return urls != refused_ || member_.clock().now() - refused_at_ > kOverrideWindow;
}

/// Accepts the new member if at least one of its URLs may be right.
Result<> NewcomerCheck::check_responses(const std::vector<std::string>& urls,
                                        const std::vector<Result<PeerMembers>>& answers) {
  std::string tried;
  for (std::size_t i = 0; i < urls.size(); ++i) {
    const std::string problem = url_problem(answers[i]);
    if (problem.empty()) {
      member_.logger().warn(
          "adding a second voting member: the cluster accepts no writes until the new member is "
          "running. If the new member's peer URL is wrong, restart the existing member once with "
          "--force-new-cluster",
          {{"peer-urls", urls}});
      return {};
    }
    tried += (tried.empty() ? "" : ", ") + urls[i] + " (" + problem + ")";
  }
  member_.logger().warn(
      "rejecting member add request; the new member's peer URLs appear to be wrong",
      {{"tried", tried}});
  const std::lock_guard lock(mutex_);
  refused_ = urls;
  refused_at_ = member_.clock().now();
  return fail(
      Code::kFailedPrecondition,
      "etcdserver: member not added, because its peer URL appears to be wrong: tried " + tried +
          ". Adding an unreachable member would block all writes. Correct the URL, or add the "
          "member with --learner. To skip this check, repeat the request within ten minutes");
}

}  // namespace truss::server
