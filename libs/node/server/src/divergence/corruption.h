#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/mvcc/store.h"
#include "truss/recovery/peer_poll.h"
#include "truss/server/vocabulary.h"

/// Do the members hold the same data? Told by HashKV at one revision.
/// Source: etcdserver/corrupt.go.
namespace truss::server {

/// What one other member said of its data.
using PeerHash = MemberAnswer<PeerHashKv>;

using DecisiveHash = PeerPoll<PeerHashKv>::Decisive;

/// Asks all of `members` for their hash at `revision`. See PeerPoll for `done` and `decisive`.
void poll_hashes(PeerQueries& queries, const std::vector<Member>& members, ClusterId cluster,
                 std::int64_t revision, Duration timeout,
                 absl::AnyInvocable<void(std::vector<PeerHash>)> done,
                 DecisiveHash decisive = nullptr);

/// Returns a test for an answer that makes differing() report its member.
DecisiveHash differs_from(const mvcc::HashKv& own);

/// The members whose hash at this one's revision differs although they have the same compact
/// revision. One that is behind or has compacted further proves nothing and is left out.
std::vector<raft::NodeId> differing(const mvcc::HashKv& own, const std::vector<PeerHash>& others);

/// The result of a leader's comparison with the other members.
struct CorruptionVerdict {
  raft::NodeId member;  ///< whose data is in doubt
  std::string why;
};
/// Finds the first member that can't share this one's history. `before` is our hash, at whose
/// revision the others answered; `after` is ours again after a linearizable read, so no sound
/// member can have been ahead of it.
std::optional<CorruptionVerdict> judge_hashes(raft::NodeId self, const mvcc::HashKv& before,
                                              const mvcc::HashKv& after,
                                              const std::vector<PeerHash>& others);

/// What members found of their data at one compaction, put side by side.
struct CompactionVerdict {
  std::size_t compared = 0;  ///< of the others: those that have compacted there
  /// The members outside the majority; kNoNode alone if there is no majority.
  std::vector<raft::NodeId> differing;
};
CompactionVerdict judge_compaction(raft::NodeId self, const mvcc::HashKv& own,
                                   const std::vector<PeerHash>& others);

}  // namespace truss::server
