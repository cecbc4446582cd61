#pragma once

#include "members/cluster_inquiry.h"
#include "members/this_member.h"
#include "truss/mvcc/store.h"

namespace truss::server {

/// Compares this member's data with the other members' data before the server starts. Errors:
/// kDataLoss if the data differs, and read errors. Source: etcdserver
/// CorruptionChecker.InitialCheck.
Result<> compare_with_peers(const ThisMember& member, mvcc::Backend& backend, mvcc::Store& store,
                            ClusterInquiry& inquiry);

}  // namespace truss::server
