#pragma once

#include <functional>
#include <map>
#include <string>

#include "dice.h"
#include "promises.h"
#include "raft_check.h"
#include "server/sim_wire.h"
#include "trace.h"

namespace truss::simulator {

/// The faults of one direction of the link between two hosts. Each field counts the active faults,
/// so faults can overlap.
struct Link {
  int cut = 0;
  int lossy = 0;  ///< some messages are lost, and others are delayed and reordered
  int drops_large = 0;
  MonoTime last_arrival{};
};

/// The peer network. It passes every raft message that a member sends to the RaftCheck.
class Network {
 public:
  /// Whether the process at a peer URL is neither dead nor paused.
  using IsRunning = std::function<bool(const std::string& url)>;

  Network(testing::SimRuntime& world, Trace& trace, Duration latency, IsRunning is_running);

  server::testing::Wire& wire() { return wire_; }
  /// Both arguments are peer URLs.
  Link& link(const std::string& from, const std::string& to) { return links_[from][to]; }

  /// If set, tells whether the member at a URL runs on an older copy and has no evidence of that.
  /// The network drops the messages with which such a member breaks a forgotten promise.
  std::function<bool(const std::string& url)> is_unaware_of_loss;

 private:
  std::optional<Duration> route(const std::string& from, const std::string& to,
                                const raft::Message& message);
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
  Promises promises_;
  std::map<std::string, std::map<std::string, Link>> links_;
  server::testing::Wire wire_;
};

}  // namespace truss::simulator
