#pragma once

#include <vector>

#include "state/this_member.h"
#include "truss/server/errors.h"

namespace truss::server {

/// The callers that wait for a leadership transfer to end. Lives on: raft executor.
class LeaderTransfers {
 public:
  explicit LeaderTransfers(const ThisMember& member) : member_(member) {}

  void add(raft::NodeId leader, raft::NodeId target, Server::DoneCallback done) {
    waiting_.push_back({leader, target, member_.clock().now(), std::move(done)});
  }

  /// Responds to the callers whose transfer has ended, or to all of them if `stopping`. A success
  /// waits while `sends_leases`, because the caller may shut this member down.
  void check(raft::NodeId leader, bool sends_leases, bool stopping) {
    std::erase_if(waiting_, [&](Transfer& transfer) {
      const bool changed = leader != raft::kNoNode && leader != transfer.from;
      const bool late = is_late(transfer);
      if (leader == transfer.target) {
        if (sends_leases && !stopping) return false;
        transfer.done({});
      } else if (changed) {
        transfer.done(Unexpected(errors::leader_changed()));
      } else if (stopping) {
        transfer.done(Unexpected(errors::stopped()));
      } else if (late) {
        transfer.done(Unexpected(errors::timeout()));
      }
      return changed || stopping || late;
    });
  }

 private:
  struct Transfer {
    raft::NodeId from;
    raft::NodeId target;
    MonoTime since;
    Server::DoneCallback done;
  };

  /// Raft gives up after an election timeout, and a target that is gone cannot be elected later.
  bool is_late(const Transfer& transfer) const {
    const bool gone = member_.env.transport.active_since(transfer.target) == MonoTime{};
    const Config& config = member_.config;
    return member_.clock().now() - transfer.since >=
           (gone ? config.election_timeout : config.request_timeout());
  }

  const ThisMember& member_;
  std::vector<Transfer> waiting_;
};

}  // namespace truss::server
