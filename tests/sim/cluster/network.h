#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "configuration.h"
#include "dice.h"
#include "etcd_leader_check.h"
#include "libs/node/server/sim_wire.h"
#include "promises.h"
#include "raft_check.h"
#include "resource_check.h"
#include "trace.h"

namespace truss::simulator {

/// The faults of one direction of the link between two hosts. Each field counts the active faults,
/// so faults can overlap.
struct Link {
  int cut = 0;
  int lossy = 0;  ///< some messages are lost, and others are delayed and reordered
  int drops_large = 0;
  int slow_connect = 0;     ///< the connection breaks, and a new one takes up to several seconds
  int unreachable_url = 0;  ///< a new connection loses a dial timeout at the peer's first URL
  std::optional<MonoTime> connected_at;  ///< set only during those two faults
  MonoTime last_arrival{};
};

/// The peer network. It passes every raft message that a member sends to the checks.
class Network {
 public:
  /// Whether the process at a peer URL is neither dead nor paused.
  using IsRunning = std::function<bool(const std::string& url)>;

  Network(testing::SimRuntime& world, Trace& trace, const Configuration& configuration,
          IsRunning is_running);

  server::testing::Wire& wire() { return wire_; }
  /// Both arguments are peer URLs.
  Link& link(const std::string& from, const std::string& to) { return links_[from][to]; }
  ResourceCheck& resource_check() { return resource_check_; }
  /// See Site::round_trip.
  void set_round_trip(const std::string& url, Duration time) { round_trips_[url] = time; }
  /// Makes the member at `url` look like etcd to its followers.
  void disguise_as_etcd(const std::string& url) { etcd_members_.insert(url); }
  /// The process at `url` has ended.
  void detach(const std::string& url);

  /// If set, tells whether the member at a URL runs on an older copy and has no evidence of that.
  /// The network drops the messages with which such a member breaks a forgotten promise.
  std::function<bool(const std::string& url)> is_unaware_of_loss;

 private:
  std::optional<Duration> route(const std::string& from, const std::string& to,
                                const raft::Message& message);
  /// Returns the one-way delay that distance adds to the latency between nearby hosts.
  Duration distance(const std::string& from, const std::string& to);
  /// Returns the time until the link has a connection. The first call starts to establish it.
  Duration time_to_connect(const std::string& from, const std::string& to);
  void check_delivery(const std::string& to, const raft::Message& message);
  bool connects(const std::string& from, const std::string& to, bool bulk);

  /// Reports the peers that turn connections away, as the transport's repeated dials do.
  void dial_peers();

  const Clock& clock_;
  Trace& trace_;
  const Duration latency_;
  const IsRunning is_running_;
  Dice dice_;
  const bool firewalls_reject_;  // links that are cut both ways refuse connections
  RaftCheck raft_check_;
  EtcdLeaderCheck etcd_leader_check_;
  ResourceCheck resource_check_;
  Promises promises_;
  std::set<std::string> etcd_members_;
  std::map<raft::NodeId, std::string> urls_;  ///< of the members that have exchanged heartbeats
  std::map<std::string, std::map<std::string, Link>> links_;
  std::map<std::string, Duration> round_trips_;
  server::testing::Wire wire_;
};

}  // namespace truss::simulator
