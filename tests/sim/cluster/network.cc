#include "network.h"

#include <algorithm>

namespace truss::simulator {
namespace {

/// A message with more payload than this does not fit into one packet.
constexpr std::size_t kPacketBytes = 1400;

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
      wire_(world) {
  wire_.route = std::bind_front(&Network::route, this);
  wire_.connects = std::bind_front(&Network::connects, this);
  wire_.pace(latency);
}

std::optional<Duration> Network::route(const std::string& from, const std::string& to,
                                       const raft::Message& message) {
  if (!is_running_(from)) return std::nullopt;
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
