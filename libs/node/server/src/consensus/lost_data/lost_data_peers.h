#pragma once

#include <functional>
#include <string>
#include <vector>

#include "consensus/context/raft_context.h"
#include "state/this_member.h"
#include "truss/recovery/peer_poll.h"

/// Chooses and queries the peers of a member whose own member list may be incomplete.
namespace truss::server {

/// Returns the other members. If the log has lost its first entries, they come from the flags.
std::vector<Member> peers_after_loss(const ThisMember& member);

/// Returns the members to ask whether this member has run before. If a leader sent `message`, its
/// response is enough, because it has every committed entry. A candidate may lack the entry that
/// published this member, and a leader that joined later has no known URL. In those cases, all
/// other initial members are asked.
std::vector<Member> members_to_query(const ThisMember& member, const raft::Message& message);

/// Asks a peer for its member list, and then whether its log starts at a restored backup, which
/// etcd does not report. If it does, calls `on_restored` before `answer`. Both callbacks must only
/// post a task to an executor.
void request_list_and_origin(const ThisMember& member, const std::string& url, Task on_restored,
                             PeerPoll<PeerMembers>::Answer answer);

/// Asks the peers for the voters that this member does not know as voters, because it has lost the
/// entries that added or promoted them. `done` must only post.
void find_forgotten_voters(const ThisMember& member, std::function<void(std::vector<Member>)> done);

/// Whether the applied member list contains `id`.
bool lists_member(const ThisMember& member, raft::NodeId id);

using PeerBodies = std::vector<Result<std::string>>;

/// Sends `request` to `peers`, as PeerPoll::begin() does. `done` runs later on the raft executor,
/// unless the member is stopping.
void call_peers(RaftContext& raft, std::vector<Member> peers, cluster::ExtensionRequest request,
                std::function<void(const PeerBodies&)> done,
                PeerPoll<std::string>::Decisive decisive = nullptr);

}  // namespace truss::server
