#pragma once

#include <functional>
#include <memory>

#include "consensus/context/raft_mailbox.h"
#include "consensus/context/state_machine.h"
#include "state/this_member.h"
#include "truss/raft/raw_node.h"

namespace truss::server {

/// What RaftLoop shares with its policies. Only the loop assigns these fields.
/// Executor: raft. Any thread may use `mailbox`.
struct RaftContext {
  ThisMember& member;
  Executor& executor;
  RaftMailbox& mailbox;
  /// Passes a message to the inbound policies, and then to raft.
  const std::function<void(raft::Message)> step;
  /// Passes raft's pending output to the WAL, the transport and the state machine. The loop does so
  /// after each iteration and each tick.
  const std::function<void()> hand_out;

  const std::unique_ptr<raft::MemoryStorage> log;  ///< holds only synced entries
  raft::Index applied;                    ///< the last index that the state machine has reported
  std::unique_ptr<raft::RawNode> node{};  ///< null while the policies are constructed
  StateMachine* machine = nullptr;        ///< set before any input arrives
  raft::SoftState soft{};                 ///< the role and leader in raft's last output
  raft::ConfState conf{};                 ///< the applied membership
  raft::Index commit_at_start{};          ///< `conf` may be outdated until this index is applied
  raft::Index first_own{};                ///< the first entry of the term that this member leads

  MonoTime now() const { return member.clock().now(); }
  raft::Term term() const { return node->basic_status().hard_state.term; }
  bool is_leader() const { return soft.role == raft::Role::kLeader; }
  bool is_sole_voter() const {
    return conf.voters.size() == 1 && conf.voters[0] == member.id && conf.voters_outgoing.empty();
  }
};

}  // namespace truss::server
