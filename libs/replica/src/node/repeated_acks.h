#pragma once

#include <tuple>
#include <utility>

#include "truss/raft/types.h"

namespace truss::replica {

/// Finds the acknowledgements that only respond to a new commit index, which are a quarter of all
/// messages at a low load. If the original was lost, the leader asks again after a heartbeat. The
/// commit index cannot pass the acknowledged entry, so one of those requests gets its response.
class RepeatedAcks {
 public:
  /// Takes each outgoing message, with this node's commit index.
  bool is_redundant(const raft::Message& message, raft::Index commit) {
    if (message.type != raft::MessageType::kAppResp || message.reject) return false;
    const std::tuple ack(message.to, message.term, message.index);
    const bool repeated = std::exchange(last_, ack) == ack;
    return std::exchange(commit_, commit) < commit && repeated;
  }

 private:
  std::tuple<raft::NodeId, raft::Term, raft::Index> last_;
  raft::Index commit_;
};

}  // namespace truss::replica
