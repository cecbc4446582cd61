#pragma once

#include <vector>

#include "truss/cluster/peer_metrics.h"
#include "truss/common/metrics_text.h"
#include "truss/server/vocabulary.h"

namespace truss::api {

using cluster::PeerMetrics;
using cluster::SnapshotTraffic;

/// The families `etcd_network_*` of the peers of `self`. What never happened has no sample, as in
/// etcd.
void add_peers(MetricsText& out, raft::NodeId self, const std::vector<PeerMetrics>& peers,
               server::CompatLevel level);

}  // namespace truss::api
