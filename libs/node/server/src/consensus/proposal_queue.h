#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "requests/waiters.h"
#include "truss/raft/raw_node.h"

namespace truss::server {

/// Proposals that raft has not accepted yet, in arrival order. While there is no leader, they are
/// parked for as long as their clients wait. A proposal that raft rejects permanently fails with an
/// error.
///
/// Lives on: raft thread.
class ProposalQueue {
 public:
  struct Proposal {
    std::uint64_t id;  ///< the request ID under which the client waits
    SharedBytes data;
  };
  explicit ProposalQueue(Waiters& waiters) : waiters_(waiters) {}

  void add(std::vector<Proposal> fresh);
  void add(raft::ConfChange change) { changes_.push_back(std::move(change)); }
  /// Returns the number of proposals added since the last propose() or park().
  std::size_t fresh() const { return fresh_.size(); }
  bool empty() const { return fresh_.empty() && parked_.empty(); }
  bool has_changes() const { return !changes_.empty(); }

  /// Gives all entries to raft as one batch.
  void propose(raft::RawNode& node);
  void propose_changes(raft::RawNode& node);
  /// Keeps the entries for a later propose().
  void park();

 private:
  /// Fails the request and returns true, unless raft may accept the same proposal later.
  bool fail_if_permanent(std::uint64_t id, raft::Refusal refusal);

  Waiters& waiters_;
  std::vector<Proposal> fresh_;
  std::deque<Proposal> parked_;  // older than `fresh_`; their clients may have timed out
  std::vector<raft::ConfChange> changes_;
};

}  // namespace truss::server
