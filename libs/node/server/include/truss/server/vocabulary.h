#pragma once

#include "truss/apply/vocabulary.h"
#include "truss/cluster/initial_cluster.h"
#include "truss/cluster/member.h"
#include "truss/cluster/peer_queries.h"
#include "truss/cluster/release.h"
#include "truss/cluster/transport.h"
#include "truss/recovery/settings.h"

/// Names from lower libraries that are used throughout the server.
namespace truss::server {

using namespace apply;
using namespace recovery;

using cluster::canonical_url;
using cluster::compute_cluster_id;
using cluster::compute_member_id;
using cluster::parse_initial_cluster;

using cluster::cluster_version_of;
using cluster::is_release_before;
using cluster::parse_compat_level;
using cluster::server_version;
using cluster::version_of;

using cluster::NullPeerQueries;
using cluster::NullTransport;
using cluster::PeerHashKv;
using cluster::PeerMembers;
using cluster::PeerQueries;
using cluster::PeerVersions;
using cluster::SlotHashes;
using cluster::SlotKeys;
using cluster::SlotKeysRequest;
using cluster::Transport;
using cluster::TransportIdentity;
using cluster::TransportSink;

}  // namespace truss::server
