#pragma once

#include "start/cluster_inquiry.h"
#include "state/this_member.h"
#include "truss/mvcc/store.h"

namespace truss::server {

/// Compares this member's data with the other members' data before the server starts. Errors:
/// kDataLoss if the data differs, and read errors. Source: etcdserver
/// CorruptionChecker.InitialCheck.
Result<> compare_with_peers(const ThisMember& member, mvcc::Backend& backend, mvcc::Store& store,
                            ClusterInquiry& inquiry);

}  // namespace truss::server
