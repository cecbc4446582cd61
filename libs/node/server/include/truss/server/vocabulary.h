#pragma once

#include "truss/cluster/initial_cluster.h"
#include "truss/cluster/member.h"
#include "truss/cluster/peer_queries.h"
#include "truss/cluster/release.h"
#include "truss/cluster/transport.h"

/// Names from libs/cluster that are used throughout the server.
namespace truss::server {

using cluster::ClusterId;
using cluster::compute_cluster_id;
using cluster::compute_member_id;
using cluster::id_text;
using cluster::InitialCluster;
using cluster::Member;
using cluster::parse_initial_cluster;

using cluster::cluster_version_of;
using cluster::CompatLevel;
using cluster::is_release_before;
using cluster::kDefaultLevel;
using cluster::level_name;
using cluster::parse_compat_level;
using cluster::parse_version;
using cluster::server_version;
using cluster::Version;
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
using cluster::StoredRecord;
using cluster::StoredRecords;
using cluster::Transport;
using cluster::TransportIdentity;
using cluster::TransportSink;

}  // namespace truss::server
