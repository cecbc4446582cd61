#pragma once

#include <deque>

#include "node/context.h"
#include "truss/raft/raw_node.h"

namespace truss::replica {

/// The leader's side of membership changes. It decides on one committed request at a time. A member
/// counts as responsive only if it has acknowledged the request's entry, so a voter that has just
/// died never counts. Thread: raft's.
class ChangeDecisions {
 public:
  explicit ChangeDecisions(NodeContext& node) : node_(node) {}

  /// Takes a request that this leader has committed in its term.
  void add(const Proposal& proposal, raft::Index index);
  /// Proposes the next decision, if it is ready. Returns whether it did.
  bool decide(raft::RawNode& raft);
  void clear() { requests_.clear(); }

 private:
  struct Request {
    CallId call;
    ChangeRequest change;
    raft::Index index;
    std::uint64_t committed_at = 0;  ///< a tick
  };

  NodeContext& node_;
  std::deque<Request> requests_;
};

}  // namespace truss::replica
