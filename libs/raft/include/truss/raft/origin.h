#pragma once

#include "truss/raft/types.h"

namespace truss::raft {

/// Returns whether the node `self` would take `message` as its own report that something is synced
/// or applied. In async mode raft trusts such reports, so they must never come from the network.
inline bool claims_local_origin(const Message& message, NodeId self) {
  using enum MessageType;
  const bool follows_sync =
      message.type == kAppResp || message.type == kVoteResp || message.type == kPreVoteResp;
  return is_storage_thread(message.from) || (message.from == self && follows_sync);
}

}  // namespace truss::raft
