#include "truss/raft/text.h"

#include <array>
#include <string>

#include "truss/common/format.h"

namespace truss::raft {

std::string_view to_text(MessageType type) {
  constexpr auto kNames = std::to_array<std::string_view>({"MsgHup",
                                                           "MsgBeat",
                                                           "MsgProp",
                                                           "MsgApp",
                                                           "MsgAppResp",
                                                           "MsgVote",
                                                           "MsgVoteResp",
                                                           "MsgSnap",
                                                           "MsgHeartbeat",
                                                           "MsgHeartbeatResp",
                                                           "MsgUnreachable",
                                                           "MsgSnapStatus",
                                                           "MsgCheckQuorum",
                                                           "MsgTransferLeader",
                                                           "MsgTimeoutNow",
                                                           "MsgReadIndex",
                                                           "MsgReadIndexResp",
                                                           "MsgPreVote",
                                                           "MsgPreVoteResp",
                                                           "MsgStorageAppend",
                                                           "MsgStorageAppendResp",
                                                           "MsgStorageApply",
                                                           "MsgStorageApplyResp",
                                                           "MsgForgetLeader"});
  const auto at = static_cast<std::size_t>(type);
  return at < std::size(kNames) ? kNames[at] : "MsgUnknown";
}

std::string node_text(NodeId id) {
  if (id == kNoNode) return "None";
  if (id == kLocalAppendThread) return "AppendThread";
  if (id == kLocalApplyThread) return "ApplyThread";
  return hex_text(id.value());
}

}  // namespace truss::raft
