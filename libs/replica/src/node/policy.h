#pragma once

#include <string>
#include <vector>

#include "node/records.h"

/// The rules for membership changes, as pure functions.
namespace truss::replica {

/// Returns the membership after `request`. A request that has already been fulfilled changes
/// nothing. Errors: as for Node::add_member() and Node::remove_member().
Result<Membership> plan_change(const Membership& current, const ChangeRequest& request,
                               raft::NodeId leader);

/// Checks a planned change against the members that have acknowledged the entry of its request.
/// Errors: kFailedPrecondition if they would be no quorum, or lack a learner that is promoted.
Result<> check_quorum_after(const Membership& planned, const ChangeRequest& request,
                            const std::vector<raft::NodeId>& responsive);

/// Checks whether the directory with `incarnation` may act as node `id`.
/// Errors: kNotFound if the node was removed; kCorruption if another directory has had the ID.
Result<> check_own_record(const Membership& membership, raft::NodeId id, std::uint64_t incarnation);

/// Whether two nodes belong to one cluster, and agree on the incarnations of its members. Nodes
/// that were wiped and created again have the old cluster ID, but a history of their own.
bool share_history(const Description& a, const Description& b);

/// Checks whether `self` must stop because of what a peer says. A node believes a peer of its own
/// cluster, unless it knows that the peer was created again, and a peer of a cluster that descends
/// from a reset of its own. Errors: as for check_own_record().
Result<> check_standing(const Description& self, const Description& peer);

/// Checks whether `self` may reset the members, given the descriptions of the running peers.
/// Errors: kFailedPrecondition.
Result<> check_reset(const Description& self, const std::vector<Description>& peers);

/// Returns the membership of the new cluster, in which `self` is alone. A node that `was_removed`
/// by a committed entry does not supersede its former cluster.
Membership plan_reset(Membership current, const MemberRecord& self, std::uint64_t cluster_id,
                      bool was_removed = false);

/// Returns `node ID`, for messages.
std::string node_name(raft::NodeId id);

}  // namespace truss::replica
