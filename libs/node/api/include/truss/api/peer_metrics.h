#pragma once

#include "truss/cluster/peer_metrics.h"

namespace truss::api {

using cluster::PeerMetrics;
using cluster::SnapshotTraffic;

}  // namespace truss::api
