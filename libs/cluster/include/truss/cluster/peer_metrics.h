#pragma once

#include <cstdint>

#include "truss/common/duration_counts.h"
#include "truss/raft/types.h"

namespace truss::cluster {

/// Counts the snapshots sent to or received from one peer since the process started.
struct SnapshotTraffic {
  std::uint64_t successes = 0;
  std::uint64_t failures = 0;
  std::uint64_t in_flight = 0;
  /// Duration of complete transfers; 10 histogram buckets starting at 100 ms.
  DurationCounts::Sample durations;
};

/// The metrics of one peer, which /metrics exports under etcd's names (`etcd_network_peer_*`,
/// `etcd_network_snapshot_*`). Counters start at zero when the process starts. The transport fills
/// this struct from plain counters on request, so it adds no cost to sending a message.
struct PeerMetrics {
  raft::NodeId peer;
  bool active = false;            ///< the peer is connected
  std::uint64_t disconnects = 0;  ///< number of times the connection was lost
  std::uint64_t sent_bytes = 0;
  std::uint64_t sent_failures = 0;  ///< messages dropped or not delivered
  std::uint64_t received_bytes = 0;
  std::uint64_t received_failures = 0;
  /// Round-trip time of probes; 16 histogram buckets starting at 100 us.
  DurationCounts::Sample round_trips;
  SnapshotTraffic snapshots_sent;
  SnapshotTraffic snapshots_received;
  /// Time to sync received snapshots; 14 histogram buckets starting at 1 ms.
  DurationCounts::Sample snapshot_syncs;
};

}  // namespace truss::cluster
