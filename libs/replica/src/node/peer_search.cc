#include "node/peer_search.h"

#include <future>
#include <map>
#include <mutex>
#include <ranges>
#include <utility>

#include "node/peer_checks.h"
#include "node/policy.h"

namespace truss::replica {
namespace {

std::future<Result<Description>> ask(peer::NodeQueries& queries, const std::string& url) {
  std::promise<Result<Description>> promise;
  auto future = promise.get_future();
  queries.describe(
      url, {}, kQueryTimeout, [url, promise = std::move(promise)](auto response) mutable {
        if (auto description = response ? decode_description(*response) : std::nullopt)
          return promise.set_value(*std::move(description));
        promise.set_value(fail(Code::kUnavailable,
                               "no node responds at " + url + " (" +
                                   (response ? "malformed response" : response.error().message) +
                                   "); pass the URL of a running member"));
      });
  return future;
}

/// Keeps the latest description of each node. Thread: any.
class FoundPeers {
 public:
  void add(Description peer) {
    const std::lock_guard lock(mutex_);
    const std::pair key(peer.id, peer.incarnation);
    if (peers_.size() < 4 * kMaxMembers || peers_.contains(key)) peers_[key] = std::move(peer);
  }
  std::vector<Description> all() const {
    const std::lock_guard lock(mutex_);
    return peers_ | std::views::values | std::ranges::to<std::vector>();
  }

 private:
  mutable std::mutex mutex_;
  std::map<std::pair<raft::NodeId, std::uint64_t>, Description> peers_;
};

void wait_until(Runtime& runtime, MonoTime time) {
  std::promise<void> reached;
  const auto timer = runtime.make_executor("reset");
  timer->post_at(time, [&reached] { reached.set_value(); });
  reached.get_future().wait();
  timer->stop();
}

}  // namespace

Result<Description> describe_peer(const Environment& env, const NodeOptions& options,
                                  const std::string& url) {
  TRUSS_ASSIGN(auto queries,
               peer::NodeQueries::open(env.files, env.runtime, env.logger, options.tls));
  return ask(*queries, url).get();
}

Result<> check_running_peers(const Environment& env, const NodeOptions& options,
                             const Description& self, const std::string& former_url,
                             bool has_moved) {
  Clock& clock = env.runtime.clock();
  FoundPeers found;
  TRUSS_ASSIGN(auto queries,
               peer::NodeQueries::open(env.files, env.runtime, env.logger, options.tls));
  const auto listener = peer::QueryListener::open(
      env.files, clock, env.logger,
      {.url = former_url, .listen_address = options.listen_address, .tls = options.tls},
      [&found](ByteView request) {
        if (auto peer = decode_description(request)) found.add(*std::move(peer));
      });
  // A peer's query may be waiting for its timeout, and the next follows within an election timeout.
  const MonoTime all_have_asked = clock.now() + kQueryTimeout + options.election_timeout;

  std::vector<std::future<Result<Description>>> asked;
  for (const MemberRecord& member : self.membership.members) {
    if (member.id != self.id) asked.push_back(ask(*queries, member.url));
  }
  for (auto& response : asked) {
    if (auto peer = response.get()) found.add(*std::move(peer));
  }
  TRUSS_TRY(check_reset(self, found.all()));
  if (!listener && has_moved) return {};
  if (!listener) {
    return fail(listener.error().code, "cannot reset the members of " + node_name(self.id) +
                                           " without listening for running peers (" +
                                           listener.error().message +
                                           "); use the options with which the node runs");
  }
  wait_until(env.runtime, all_have_asked);
  return check_reset(self, found.all());
}

}  // namespace truss::replica
