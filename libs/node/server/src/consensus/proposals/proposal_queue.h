#pragma once

#include <cstdint>
#include <deque>
#include <set>
#include <span>
#include <vector>

#include "consensus/context/local_proposal.h"
#include "requests/waiters.h"
#include "truss/raft/raw_node.h"

namespace truss::server {

/// Holds the proposals of this member until raft accepts them, so that an election or a leadership
/// transfer delays requests instead of failing them.
///
/// States of a proposal:
/// - Fresh: it was added after the last propose() or park().
/// - Parked: it cannot be proposed now, for example because no leader is reachable. It stays for as
///   long as its client waits.
/// - Accepted: raft has appended or forwarded it, and the queue forgets it.
/// - Orphaned: it was accepted, but a new leader was elected before it was applied.
///   The queue records only its ID. It fails in fail_orphaned() unless it has been applied by then.
///
/// Invariants:
/// - Entries are proposed in arrival order. Membership changes wait in a separate list.
/// - A proposal that raft has accepted is never proposed again.
/// - A proposal fails instead of being proposed if its requester has left, or if it is bound to a
///   term that this member does not lead. It also fails if raft rejects it permanently.
/// - park() rejects new proposals while the parked ones hold AdmissionQueue::kMaxWaitingBytes.
///
/// Executor: raft.
class ProposalQueue {
 public:
  using Proposal = LocalProposal;

  ProposalQueue(Waiters& waiters, const Clock& clock) : waiters_(waiters), clock_(clock) {}

  void add(std::vector<Proposal> fresh);
  void add(raft::ConfChange change, Requester requester);
  /// Returns the number of proposals added since the last propose() or park().
  std::size_t fresh() const { return fresh_.size(); }
  bool empty() const { return fresh_.empty() && parked_.empty(); }
  bool has_changes() const { return !changes_.empty(); }

  /// Proposes the parked and the fresh entries. Those that raft cannot accept yet are parked.
  void propose(raft::RawNode& node);
  void propose_changes(raft::RawNode& node);
  /// Parks the fresh entries for a later propose(). Fails those that exceed the memory limit.
  void park();

  /// Records the requests that were sent to earlier leaders. Call it when a new term has a leader.
  void mark_orphaned();
  bool has_orphaned() const { return !orphaned_.empty(); }
  /// Fails the recorded requests that are still unanswered, and returns their number. They cannot
  /// be proposed again, because a copy may still be on its way to the new leader.
  std::size_t fail_orphaned();

 private:
  struct Change {
    raft::ConfChange change;
    Requester requester;
  };

  /// Proposes as many leading `proposals` as fit into one message, and returns their number.
  std::size_t propose_part(raft::RawNode& node, std::span<Proposal> proposals);
  /// If its condition holds, each of these functions fails the request and returns true.
  bool fail_if_abandoned(std::uint64_t id, const Requester& requester);
  bool fail_if_deposed(const Proposal& proposal, const raft::RawNode& node);
  bool fail_if_permanent(std::uint64_t id, raft::Refusal refusal);

  Waiters& waiters_;
  const Clock& clock_;
  std::vector<Proposal> fresh_;
  std::deque<Proposal> parked_;  // older than `fresh_`; their clients may have timed out
  std::vector<Change> changes_;
  std::set<std::uint64_t> orphaned_;
};

}  // namespace truss::server
