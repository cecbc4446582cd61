#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "truss/cluster/peer_metrics.h"
#include "truss/common/clock.h"

namespace truss::ui {

/// Derives the round-trip time of each peer's link from the transport's cumulative
/// counters. The transport probes a peer every four seconds, on two connections at the same time.
/// The probes that end between two observations count as one, with their mean. The result is the
/// shorter of the two latest probes, because one probe can wait for a peer to start or to resume.
class RoundTrips {
 public:
  /// An older probe says nothing about the link, because the later ones have failed.
  static constexpr Duration kMaxAge = std::chrono::seconds(13);

  /// Call it more often than the transport probes. It forgets the peers that are not in `peers`.
  void observe(MonoTime now, const std::vector<cluster::PeerMetrics>& peers);
  /// Returns seconds, or nullopt if no recent probe has succeeded.
  std::optional<double> latest(raft::NodeId peer, MonoTime now) const;

 private:
  struct Probes {
    std::uint64_t count = 0;
    double sum_seconds = 0;
    double latest_seconds = 0;
    std::optional<double> confirmed_seconds{};  ///< the shorter of the two latest probes
    MonoTime seen{};                            ///< when `count` last grew
  };

  std::map<raft::NodeId, Probes> peers_;
};

}  // namespace truss::ui
