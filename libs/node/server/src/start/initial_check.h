#pragma once

#include "members/this_member.h"
#include "start/cluster_inquiry.h"
#include "truss/mvcc/store.h"

namespace truss::server {

/// Before anything else runs, compares the data with the other members'. Errors: kDataLoss if they
/// differ; those of reading it. Source: etcdserver CorruptionChecker.InitialCheck.
Result<> compare_with_peers(const ThisMember& member, mvcc::Backend& backend, mvcc::Store& store,
                            ClusterInquiry& inquiry);

}  // namespace truss::server
