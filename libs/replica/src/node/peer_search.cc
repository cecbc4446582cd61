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

std::future<Result<Description>> ask(peer::NodeQueries& queries, const std::string& url,
                                     std::string request) {
  std::promise<Result<Description>> promise;
  auto future = promise.get_future();
  queries.describe(url, std::move(request), kQueryTimeout,
                   [promise = std::move(promise)](Result<std::string> response) mutable {
                     if (!response) return promise.set_value(Unexpected(response.error()));
                     if (auto description = decode_description(*response))
                       return promise.set_value(*std::move(description));
                     promise.set_value(fail(Code::kUnavailable, "malformed response"));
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
  Result<Description> peer = ask(*queries, url, {}).get();
  if (peer && !peer->resetting) return peer;
  return fail(Code::kUnavailable, "no node responds at " + url + " (" +
                                      (peer ? "it is being reset" : peer.error().message) +
                                      "); pass the URL of a running member");
}

Result<> check_running_peers(const Environment& env, const NodeOptions& options,
                             const Description& self, const std::string& url,
                             const std::string& former_url) {
  Clock& clock = env.runtime.clock();
  const std::string notice = encode_description(
      {self.id, self.membership, self.last_entry, self.incarnation, raft::kNoNode, true});
  FoundPeers found;
  const auto note = [&](Description peer) {
    // This node may now listen at the URL of a lost member.
    if (peer.id != self.id || !peer.resetting) found.add(std::move(peer));
  };
  const auto listen = [&](const std::string& at, const std::string& address) {
    return peer::QueryListener::open(env.files, clock, env.logger,
                                     {.url = at, .listen_address = address, .tls = options.tls},
                                     [&note, notice](ByteView request) {
                                       if (auto peer = decode_description(request))
                                         note(*std::move(peer));
                                       return notice;
                                     });
  };
  TRUSS_ASSIGN(auto queries,
               peer::NodeQueries::open(env.files, env.runtime, env.logger, options.tls));
  const auto listener = listen(url, options.listen_address);
  if (!listener) {
    return fail(listener.error().code, "cannot reset the members of " + node_name(self.id) +
                                           " without listening for running peers (" +
                                           listener.error().message +
                                           "); use the options with which the node will run");
  }
  // This fails if the former URL belongs to another machine.
  const auto former_listener = url == former_url ? nullptr : listen(former_url, {});
  // A peer's query may be waiting for its timeout, and the next follows within an election timeout.
  const MonoTime all_have_asked = clock.now() + kQueryTimeout + options.election_timeout;

  std::vector<std::future<Result<Description>>> asked;
  for (const MemberRecord& member : self.membership.members) {
    if (member.id != self.id) asked.push_back(ask(*queries, member.url, notice));
  }
  for (auto& response : asked) {
    if (auto peer = response.get()) note(*std::move(peer));
  }
  TRUSS_TRY(check_reset(self, found.all()));
  wait_until(env.runtime, all_have_asked);
  return check_reset(self, found.all());
}

}  // namespace truss::replica
