#pragma once

#include <cstdint>
#include <deque>
#include <set>
#include <span>
#include <vector>

#include "requests/waiters.h"
#include "truss/raft/raw_node.h"

namespace truss::server {

/// Proposals that raft has not accepted yet, in arrival order. While there is no leader, they are
/// parked for as long as their clients wait. A proposal whose requester has left, or that raft
/// rejects permanently, fails with an error. No proposal is given to raft twice.
///
/// Lives on: raft thread.
class ProposalQueue {
 public:
  struct Proposal {
    std::uint64_t id;  ///< the request ID under which the client waits
    SharedBytes data;
    Requester requester = {};
  };
  ProposalQueue(Waiters& waiters, const Clock& clock) : waiters_(waiters), clock_(clock) {}

  void add(std::vector<Proposal> fresh);
  void add(raft::ConfChange change, Requester requester);
  /// Returns the number of proposals added since the last propose() or park().
  std::size_t fresh() const { return fresh_.size(); }
  bool empty() const { return fresh_.empty() && parked_.empty(); }
  bool has_changes() const { return !changes_.empty(); }

  /// Gives all entries to raft as one batch.
  void propose(raft::RawNode& node);
  void propose_changes(raft::RawNode& node);
  /// Keeps the entries for a later propose().
  void park();

  /// Records the requests that were sent to earlier leaders. Call it when a new term has a leader.
  void mark_stranded();
  bool has_stranded() const { return !stranded_.empty(); }
  /// Fails the recorded requests that are still unanswered, and returns their number. They cannot
  /// be proposed again, because a copy may still be on its way to the new leader.
  std::size_t fail_stranded();

 private:
  struct Change {
    raft::ConfChange change;
    Requester requester;
  };

  /// Proposes the first of `proposals` that fit into one message, and returns their number.
  std::size_t propose_part(raft::RawNode& node, std::span<Proposal> proposals);
  /// Each of these fails the request and returns true if it must not be proposed any more.
  bool fail_if_abandoned(std::uint64_t id, const Requester& requester);
  bool fail_if_deposed(const Proposal& proposal, const raft::RawNode& node);
  bool fail_if_permanent(std::uint64_t id, raft::Refusal refusal);

  Waiters& waiters_;
  const Clock& clock_;
  std::vector<Proposal> fresh_;
  std::deque<Proposal> parked_;  // older than `fresh_`; their clients may have timed out
  std::vector<Change> changes_;
  std::set<std::uint64_t> stranded_;
};

}  // namespace truss::server
