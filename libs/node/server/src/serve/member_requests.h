#pragma once

#include <string>
#include <vector>

#include "members/newcomer_check.h"
#include "members/reconfiguration.h"
#include "serve/etcd_member_poll.h"
#include "serve/proposer.h"
#include "truss/common/log_rate_limit.h"

namespace truss::server {

/// Serves membership changes and leadership transfers. Thread: any.
class MemberRequests final : public Cluster {
 public:
  struct Dependencies {
    ThisMember& member;
    Executor& executor;  ///< runs requests to the leader
    Proposer& proposer;
    RaftLoop& raft;
    const mvcc::Store& store;
  };
  explicit MemberRequests(Dependencies dependencies)
      : p_(dependencies), member_(dependencies.member) {}

  void add(std::vector<std::string> peer_urls, bool learner, ApplyCallback done,
           const Requester& requester = {}) override;
  void remove(raft::NodeId id, ApplyCallback done, const Requester& requester = {}) override;
  void update(raft::NodeId id, std::vector<std::string> peer_urls, ApplyCallback done,
              const Requester& requester = {}) override;
  void promote(raft::NodeId id, ApplyCallback done, const Requester& requester = {}) override;
  void move_leader(raft::NodeId target, DoneCallback done) override;
  std::optional<EtcdPresence> etcd_presence(MonoTime since) override {
    return etcd_poll_.result_since(since);
  }

 private:
  Reconfiguration reconfiguration() const;
  void propose_add(std::vector<std::string> peer_urls, bool learner, ApplyCallback done,
                   const Requester& requester);
  void promote_here(raft::NodeId id, ApplyCallback done, const Requester& requester);
  void record_failed_promotion(raft::NodeId id, const Error& error);
  Result<> check_learner(raft::NodeId id);

  const Dependencies p_;
  ThisMember& member_;
  NewcomerCheck newcomers_{member_};
  EtcdMemberPoll etcd_poll_{member_};
  LogRateLimit promotion_lines_;
};

}  // namespace truss::server
