#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "configuration.h"
#include "history.h"
#include "host.h"
#include "membership_check.h"
#include "network.h"
#include "scheduler.h"
#include "trace.h"

namespace truss::simulator {

/// Whether a client can connect: the member serves and does not turn clients away.
inline bool accepts_clients(const Host& host) {
  return host.serving() && host.server()->serving_state() != server::ServingState::kNotServing;
}

/// Whether requests and streams can use the connection. A member that turns clients away ends them,
/// although its process keeps running.
inline bool is_usable(const Connection& connection) {
  return connection.open() && accepts_clients(connection.host());
}

/// The hosts and the network of one run, and the means to send requests to them.
class Cluster {
 public:
  template <class T>
  using Call = std::function<void(server::Server&, server::ResponseCallback<T>)>;

  /// Draws the configuration and creates the hosts of the initial members.
  Cluster(std::uint64_t seed, const FaultSelection& faults, TraceSink sink);
  ~Cluster();

  /// Returns a generator that depends only on the seed and the purpose.
  Dice dice(const std::string& purpose) { return Dice(scheduler.world().random(purpose)); }

  std::deque<Host>& hosts() { return hosts_; }
  Host& add_host();
  /// Returns the hosts whose members belong to the cluster or are joining it.
  std::vector<Host*> active_hosts();
  /// Returns the newest member list that any member has applied so far.
  const std::vector<server::Member>& members();
  std::optional<server::Member> member_on(const Host& host);
  std::vector<Host*> voters();
  /// Returns null if no running member considers itself the leader.
  Host* leader();
  /// Whether the damaged hosts, the leaving hosts and `host` together are a minority of the voters.
  bool can_do_without(const Host& host);

  /// Sends a request and blocks the calling fiber until the response arrives, the connection
  /// closes, or the timeout passes.
  template <class T>
  Result<T> call(const Connection& connection, Duration timeout, const Call<T>& request);
  static Unexpected connection_lost() { return fail(Code::kUnavailable, "connection lost"); }

  /// Request a membership change with call(), and record it for the membership check.
  Result<> add_member(const Connection& connection, Duration timeout,
                      const std::vector<std::string>& peer_urls, bool learner);
  Result<> remove_member(const Connection& connection, Duration timeout, raft::NodeId id);
  Result<> promote_member(const Connection& connection, Duration timeout, raft::NodeId id);
  /// Compares the member lists of the serving members with those that were seen earlier.
  void compare_member_lists();
  /// Checks the memory and the files of the running members.
  void check_resources();
  /// Checks that the newest member list has all acknowledged changes.
  void check_membership_changes();

  /// Adds a revision that a member applied to the history. All members must apply the same changes.
  void record(const Host& host, std::int64_t revision, Records changes);

  Scheduler scheduler;
  const Configuration configuration;
  Trace trace;
  History history;
  Network network;

 private:
  std::deque<Host> hosts_;
  std::vector<server::Member> members_;
  raft::Index members_index_;
  MembershipCheck membership_check_;
};

template <class T>
Result<T> Cluster::call(const Connection& connection, Duration timeout, const Call<T>& request) {
  const MonoTime deadline = scheduler.now() + timeout;
  const Host& host = connection.host();
  const auto response = std::make_shared<std::optional<Result<T>>>();
  const auto wait_for_member = [&](bool needs_response) {
    const auto ready = [&] {
      return !is_usable(connection) ||
             (!host.paused() && (!needs_response || response->has_value()));
    };
    return scheduler.wait(std::ref(ready), deadline - scheduler.now());
  };
  if (wait_for_member(false) && is_usable(connection)) {
    host.process()->call([&] {
      request(connection.server(), [response](Result<T> result) { *response = std::move(result); });
    });
    if (wait_for_member(true) && is_usable(connection)) return **std::move(response);
  }
  if (!is_usable(connection)) return connection_lost();
  return fail(Code::kDeadlineExceeded, "the client gave up");
}

}  // namespace truss::simulator
