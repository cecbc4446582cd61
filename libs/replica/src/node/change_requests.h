#pragma once

#include <atomic>
#include <map>

#include "node/context.h"
#include "truss/raft/raw_node.h"

namespace truss::replica {

/// The caller's side of membership changes and leadership transfers. A request enters the log as a
/// normal entry, and the leader responds with a Decision. Thread: raft's.
class ChangeRequests {
 public:
  explicit ChangeRequests(NodeContext& node) : node_(node) {}

  /// Submits the waiting calls, and this node's own requests. Call it only while there is a leader.
  void submit(raft::RawNode& raft, raft::NodeId leader);
  /// Notes the response to a call of this node.
  void on_decision(const Decision& decision);
  /// Ends the calls whose goal has been reached.
  void finish_reached(raft::NodeId leader);
  /// Ends the calls that have asked for this node's removal.
  void finish_own_removal();
  /// Tries to move the leadership away from `leader`, at most once in two election timeouts.
  void replace_leader(raft::RawNode& raft, raft::NodeId leader);

 private:
  struct Pending {
    ChangeRequest request;
    bool accepted = false;
    std::uint64_t sent_at = 0;  ///< a tick
  };

  /// Returns false if the call has to wait.
  bool send(raft::RawNode& raft, raft::NodeId leader, Calls::Number number, SharedBytes data);
  void transfer(raft::RawNode& raft, raft::NodeId leader, Calls::Number number, raft::NodeId to);
  raft::NodeId successor(const raft::RawNode& raft, raft::NodeId leader) const;
  std::optional<Result<std::string>> outcome(const Pending& call, raft::NodeId leader) const;
  void request_own_change();

  NodeContext& node_;
  std::map<Calls::Number, Pending> pending_;
  std::uint64_t next_replacement_ = 0;  ///< a tick
  std::uint64_t next_own_change_ = 0;   ///< a tick
  std::atomic<bool> changing_itself_{false};
};

}  // namespace truss::replica
