#include "members/newcomer_check.h"

#include <algorithm>
#include <cerrno>

#include "members/peer_poll.h"

namespace truss::server {
namespace {

/// Well within etcdctl's five seconds.
constexpr Duration kNewcomerTimeout = std::chrono::seconds(2);
/// Longer than Kubernetes' longest pause between two starts of a pod that fails.
constexpr Duration kInsistWithin = std::chrono::minutes(10);

/// What speaks against a URL; empty: nothing. A connection that breaks or stays silent does not:
/// proxies and forwarded ports behave so until the member runs.
std::string objection_to(const Result<PeerMembers>& answer) {
  if (answer) return "a member of cluster " + id_text(answer->cluster) + " runs there already";
  const Error& error = answer.error();
  if (error.code == Code::kNotFound || error.code == Code::kUnknown) {
    return "what answers there is no peer port; is it the port for clients?";
  }
  const std::size_t dial = error.message.find("dial tcp ");
  const bool failed = error.code == Code::kUnavailable && dial != std::string::npos;
  return failed && error.sys_errno != ECONNREFUSED ? error.message.substr(dial) : "";
}

}  // namespace

void NewcomerCheck::check(const std::vector<std::string>& urls, DoneCallback done) {
  if (!needed(urls)) return done({});
  std::vector<Member> each;
  each.reserve(urls.size());
  for (const std::string& url : urls) each.push_back({.id = raft::kNoNode, .peer_urls = {url}});
  using Poll = PeerPoll<PeerMembers>;
  Poll::begin(
      std::move(each),
      [this](const std::string& url, Poll::Answer answer) {
        member_.env.queries.members(url, kNewcomerTimeout, std::move(answer));
      },
      [this, urls, done = std::move(done)](
          const std::vector<Result<PeerMembers>>& answers) mutable { done(judge(urls, answers)); });
}

/// A URL that a member has already is left to the log, which refuses it in etcd's words.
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
  return urls != refused_ || member_.clock().now() - refused_at_ > kInsistWithin;
}

/// One URL that may be right is enough.
Result<> NewcomerCheck::judge(const std::vector<std::string>& urls,
                              const std::vector<Result<PeerMembers>>& answers) {
  std::string tried;
  for (std::size_t i = 0; i < urls.size(); ++i) {
    const std::string objection = objection_to(answers[i]);
    if (objection.empty()) {
      member_.logger().warn(
          "adding a second voter: nothing is written until it runs; if its URL is wrong, restart "
          "this member once with --force-new-cluster",
          {{"peer-urls", urls}});
      return {};
    }
    tried += (tried.empty() ? "" : ", ") + urls[i] + " (" + objection + ")";
  }
  member_.logger().warn("rejecting member add request; its peer URLs look wrong",
                        {{"tried", tried}});
  const std::lock_guard lock(mutex_);
  refused_ = urls;
  refused_at_ = member_.clock().now();
  return fail(Code::kFailedPrecondition,
              "etcdserver: member not added, since all writes would wait for it: tried " + tried +
                  "; correct the URL, add it with --learner, or repeat this request within ten "
                  "minutes to add it anyway");
}

}  // namespace truss::server
