#include "network.h"

#include <algorithm>

namespace truss::simulator {
namespace {

/// A message with more payload than this does not fit into one packet.
constexpr std::size_t kPacketBytes = 1400;
constexpr Duration kDialInterval = std::chrono::milliseconds(100);

bool is_large(const raft::Message& message) {
  std::size_t bytes = message.context.size();
  for (const raft::Entry& entry : message.entries) bytes += entry.data.size();
  return bytes > kPacketBytes;
}

}  // namespace

Network::Network(testing::SimRuntime& world, Trace& trace, Duration latency, IsRunning is_running)
    : clock_(world.clock()),
      trace_(trace),
      latency_(latency),
      is_running_(std::move(is_running)),
      dice_(world.random("network")),
      firewalls_reject_(dice_.one_in(2)),
      wire_(world) {
  wire_.route = std::bind_front(&Network::route, this);
  wire_.connects = std::bind_front(&Network::connects, this);
  wire_.pace(latency);
  dial_peers();
}

void Network::dial_peers() {
  for (const auto& [from, paths] : links_) {
    for (const auto& [to, path] : paths) {
      if (!is_running_(from)) continue;
      const bool cut_back = link(to, from).cut > 0;
      const bool refused = path.cut > 0 || cut_back ? firewalls_reject_ && path.cut > 0 && cut_back
                                                    : !wire_.is_listening(to);
      if (refused) wire_.report_down(from, to);
      if (path.cut == 0 && !cut_back) wire_.dial(from, to);
    }
  }
  wire_.after(dice_.between(kDialInterval / 10, kDialInterval), [this] { dial_peers(); });
}

std::optional<Duration> Network::route(const std::string& from, const std::string& to,
                                       const raft::Message& message) {
  if (!is_running_(from)) return std::nullopt;
  if (is_unaware_of_loss) {
    if (promises_.is_broken_by(message) && is_unaware_of_loss(from)) {
      trace_.note("network", "drops a message that breaks a forgotten promise of " + from);
      return std::nullopt;
    }
    promises_.record(message);
  }
  if (const auto broken = raft_check_.observe(message)) trace_.fail("raft", from + " " + *broken);
  Link& path = link(from, to);
  if (path.cut > 0 || (path.drops_large > 0 && is_large(message))) return std::nullopt;
  if (path.lossy > 0 && dice_.one_in(5)) return std::nullopt;
  if (path.lossy > 0 && dice_.one_in(4)) {
    return dice_.between(latency_, std::chrono::milliseconds(dice_.one_in(5) ? 3000 : 200));
  }
  const MonoTime now = clock_.now();
  path.last_arrival = std::max(path.last_arrival, now + dice_.between(latency_ / 2, latency_));
  return path.last_arrival - now;
}

bool Network::connects(const std::string& from, const std::string& to, bool bulk) {
  const Link& out = link(from, to);
  if (out.cut > 0 || link(to, from).cut > 0 || (bulk && out.drops_large > 0)) return false;
  // The host of a dead process refuses the connection, but a paused process never responds.
  return wire_.reach(from, to) == nullptr || is_running_(to);
}

}  // namespace truss::simulator
