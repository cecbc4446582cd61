#include "network.h"

#include <algorithm>

namespace truss::simulator {
namespace {

/// A message with more payload than this does not fit into one packet.
constexpr std::size_t kPacketBytes = 1400;
constexpr Duration kDialInterval = std::chrono::milliseconds(100);
constexpr Duration kDialTimeout = std::chrono::seconds(2);
constexpr Duration kSlowestConnect = std::chrono::seconds(5);
/// The messages that would wait longer than this for a connection overflow the sender's queue.
constexpr Duration kLongestQueueing = std::chrono::milliseconds(200);

bool is_large(const raft::Message& message) {
  std::size_t bytes = message.context.size();
  for (const raft::Entry& entry : message.entries) bytes += entry.data.size();
  return bytes > kPacketBytes;
}

}  // namespace

Network::Network(testing::SimRuntime& world, Trace& trace, const Configuration& configuration,
                 IsRunning is_running)
    : clock_(world.clock()),
      trace_(trace),
      latency_(configuration.network_latency),
      is_running_(std::move(is_running)),
      dice_(world.random("network")),
      firewalls_reject_(dice_.one_in(2)),
      etcd_leader_check_(configuration.member.heartbeat_interval, configuration.election_timeout()),
      resource_check_(configuration.member),
      wire_(world) {
  wire_.change_message = [this](const std::string& from, raft::Message& message) {
    if (message.type == raft::MessageType::kHeartbeat && etcd_members_.contains(from)) {
      message.log_term = {};
    }
  };
  wire_.tap = [this](const raft::Message& message) {
    if (message.type == raft::MessageType::kSnap) check_delivery(urls_[message.to], message);
  };
  wire_.route = std::bind_front(&Network::route, this);
  wire_.connects = std::bind_front(&Network::connects, this);
  wire_.query_delay = [this](const std::string& from, const std::string& to) {
    return time_to_connect(from, to) + distance(from, to);
  };
  wire_.pace(latency_);
  dial_peers();
}

void Network::detach(const std::string& url) {
  wire_.detach(url);
  etcd_leader_check_.forget(url);
  for (auto& [from, paths] : links_) {
    for (auto& [to, path] : paths) {
      if (from == url || to == url) path.connected_at.reset();
    }
  }
}

void Network::check_delivery(const std::string& to, const raft::Message& message) {
  if (!is_running_(to)) return;
  const bool from_etcd = etcd_members_.contains(urls_[message.from]);
  if (const auto exceeded = resource_check_.observe(to, message, from_etcd, clock_.now())) {
    trace_.fail("resources", to + " " + *exceeded);
  }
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
  const MonoTime now = clock_.now();
  if (const auto broken =
          etcd_leader_check_.observe(from, message, etcd_members_.contains(to), now)) {
    trace_.fail("lease", from + " " + *broken);
  }
  // A member sends these messages only in its own name.
  using enum raft::MessageType;
  if (message.type == kHeartbeat || message.type == kHeartbeatResp) urls_[message.from] = from;
  Link& path = link(from, to);
  if (path.cut > 0 || (path.drops_large > 0 && is_large(message))) return std::nullopt;
  if (path.lossy > 0 && dice_.one_in(5)) return std::nullopt;
  const Duration queueing = time_to_connect(from, to);
  if (queueing > (path.unreachable_url > 0 ? Duration() : kLongestQueueing)) return std::nullopt;
  check_delivery(to, message);
  if (path.lossy > 0 && dice_.one_in(4)) {
    return distance(from, to) +
           dice_.between(latency_, std::chrono::milliseconds(dice_.one_in(5) ? 3000 : 200));
  }
  const Duration delay = queueing + distance(from, to) + dice_.between(latency_ / 2, latency_);
  path.last_arrival = std::max(path.last_arrival, now + delay);
  return path.last_arrival - now;
}

Duration Network::distance(const std::string& from, const std::string& to) {
  return std::max({round_trips_[from] / 2, round_trips_[to] / 2, latency_}) - latency_;
}

Duration Network::time_to_connect(const std::string& from, const std::string& to) {
  Link& path = link(from, to);
  if (path.slow_connect == 0 && path.unreachable_url == 0) {
    path.connected_at.reset();
    return {};
  }
  const MonoTime now = clock_.now();
  MonoTime ready = now + (path.unreachable_url > 0 ? kDialTimeout : Duration());
  if (!path.connected_at && path.slow_connect > 0)
    ready += dice_.between(latency_, kSlowestConnect);
  ready = path.connected_at.value_or(ready);
  path.connected_at = ready;
  return std::max(ready, now) - now;
}

bool Network::connects(const std::string& from, const std::string& to, bool bulk) {
  const Link& out = link(from, to);
  if (out.cut > 0 || link(to, from).cut > 0 || (bulk && out.drops_large > 0)) return false;
  if (out.unreachable_url > 0 && time_to_connect(from, to) > Duration()) return false;
  // The host of a dead process refuses the connection, but a paused process never responds.
  return wire_.reach(from, to) == nullptr || is_running_(to);
}

}  // namespace truss::simulator
