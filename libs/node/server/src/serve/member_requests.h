#pragma once

#include <string>
#include <vector>

#include "members/newcomer_check.h"
#include "members/reconfiguration.h"
#include "serve/proposer.h"

namespace truss::server {

/// Changes of who is in the cluster, and of who leads it. Thread: any.
class MemberRequests final : public Cluster {
 public:
  struct Parts {
    ThisMember& member;
    Executor& executor;  ///< asks the leader
    Proposer& proposer;
    RaftLoop& raft;
    const mvcc::Store& store;
  };
  explicit MemberRequests(Parts parts) : p_(parts), member_(parts.member) {}

  void add(std::vector<std::string> peer_urls, bool learner, ApplyCallback done) override;
  void remove(raft::NodeId id, ApplyCallback done) override;
  void update(raft::NodeId id, std::vector<std::string> peer_urls, ApplyCallback done) override;
  void promote(raft::NodeId id, ApplyCallback done) override;
  void move_leader(raft::NodeId target, DoneCallback done) override;

  /// A leader that stops hands over to the voter that has been connected longest, and waits for it
  /// on the calling thread; `executor` is only what it waits by.
  void hand_over(Executor& executor);

 private:
  Reconfiguration reconfiguration() const;
  void propose_add(std::vector<std::string> peer_urls, bool learner, ApplyCallback done);
  void promote_here(raft::NodeId id, ApplyCallback done);
  Result<> check_learner(raft::NodeId id);

  const Parts p_;
  ThisMember& member_;
  NewcomerCheck newcomers_{member_};
};

}  // namespace truss::server
