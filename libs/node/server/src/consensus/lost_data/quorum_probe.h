#pragma once

#include <utility>
#include <vector>

#include "state/this_member.h"
#include "truss/common/coding.h"

namespace truss::server {

/// Asks a leader for a read index, which it returns only after a quorum has acknowledged a later
/// heartbeat. If this member ignores the leader's heartbeats meanwhile, a response proves that the
/// leader has a quorum without it. This works with etcd too. Executor: raft.
class QuorumProbe {
 public:
  void send(const ThisMember& member, raft::NodeId leader) {
    if (context_.empty()) {
      context_ =
          SharedBytes::build(8, [&](char* bytes) { store_be64(bytes, member.env.random.next()); });
    }
    std::vector<raft::Message> request(1);
    request[0].type = raft::MessageType::kReadIndex;
    request[0].from = member.id;
    request[0].to = leader;
    request[0].entries.emplace_back().data = context_;
    member.env.transport.send(std::move(request));
  }

  bool is_answered_by(const raft::Message& message) const {
    return message.type == raft::MessageType::kReadIndexResp && !context_.empty() &&
           message.entries.size() == 1 && message.entries.front().data == context_;
  }

 private:
  SharedBytes context_;  ///< identifies the responses
};

}  // namespace truss::server
