#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "requests/waiters.h"
#include "truss/raft/raw_node.h"

namespace truss::server {

/// Proposals that raft has not taken yet, in the order they came. While there is no leader to take
/// them they are parked, for as long as their clients wait. One that raft refuses for good is
/// answered.
///
/// Lives on: raft thread.
class ProposalQueue {
 public:
  struct Proposal {
    std::uint64_t id;  ///< of its waiter
    SharedBytes data;
  };
  explicit ProposalQueue(Waiters& waiters) : waiters_(waiters) {}

  void add(std::vector<Proposal> fresh);
  void add(raft::ConfChange change) { changes_.push_back(std::move(change)); }
  /// How many were added since the last propose() or park().
  std::size_t fresh() const { return fresh_.size(); }
  bool empty() const { return fresh_.empty() && parked_.empty(); }
  bool has_changes() const { return !changes_.empty(); }

  /// Gives all entries to raft as one batch.
  void propose(raft::RawNode& node);
  void propose_changes(raft::RawNode& node);
  /// Keeps the entries for a later propose().
  void park();

 private:
  /// False if the same proposal may be taken a little later; else it answers the client.
  bool fail_for_good(std::uint64_t id, raft::Refusal refusal);

  Waiters& waiters_;
  std::vector<Proposal> fresh_;
  std::deque<Proposal> parked_;  // older than all fresh ones; their clients may have left
  std::vector<raft::ConfChange> changes_;
};

}  // namespace truss::server
