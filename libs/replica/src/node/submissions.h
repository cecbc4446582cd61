#pragma once

#include <deque>
#include <map>
#include <vector>

#include "node/context.h"
#include "truss/raft/raw_node.h"

namespace truss::replica {

/// Passes the waiting proposals and reads to raft in batches, while it has room for them.
/// Thread: raft's.
class Submissions {
 public:
  explicit Submissions(NodeContext& node) : node_(node) {}

  /// Submits this node's proposals, and those that followers have forwarded.
  void propose(raft::RawNode& raft);
  /// Fails the waiting proposals. Returns whether some of them came from followers.
  bool reject_proposals(const Error& why);
  /// Keeps a follower's proposals until the leader has room. Raft would drop them instead.
  void hold_forwarded(const raft::Message& message);
  bool has_proposals() const { return !forwarded_.empty() || has_own(); }

  void read(raft::RawNode& raft);
  /// Asks again for the reads whose messages may have been lost.
  void repeat_reads(raft::RawNode& raft);
  /// Returns the calls that a confirmed read index serves.
  std::vector<Calls::Number> confirm_reads(ByteView context);

  /// Forgets what was meant for the previous leader.
  void forget_leader();

 private:
  struct ReadBatch {
    std::vector<Calls::Number> calls;
    std::uint64_t asked_at = 0;  ///< a tick
  };

  /// Commands wait until the log can tell a quorum from nodes that are created again.
  bool has_own() const { return node_.proposals.has_queued() && node_.membership.is_established(); }
  // These methods return false if raft has no room for their next batch.
  bool propose_own(raft::RawNode& raft);
  bool propose_forwarded(raft::RawNode& raft);

  NodeContext& node_;
  std::deque<std::vector<SharedBytes>> forwarded_;
  std::uint64_t forwarded_bytes_ = 0;
  bool own_turn_ = false;

  std::map<std::string, ReadBatch, std::less<>> reads_;  ///< by context
  std::uint64_t read_batches_ = 0;
};

}  // namespace truss::replica
