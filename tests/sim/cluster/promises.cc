#include "promises.h"

#include <algorithm>

namespace truss::simulator {
namespace {

using enum raft::MessageType;

/// Returns the candidate for which the sender votes with this message, or kNoNode.
raft::NodeId chosen_candidate(const raft::Message& message) {
  if (message.type == kVote) return message.from;
  return message.type == kVoteResp && !message.reject ? message.to : raft::kNoNode;
}

bool is_acknowledgement(const raft::Message& message) {
  return message.type == kAppResp && !message.reject;
}

}  // namespace

void Promises::record(const raft::Message& message) {
  const raft::NodeId candidate = chosen_candidate(message);
  // A leader counts its own copy of the entries that it sends, like an acknowledgement.
  if (candidate == raft::kNoNode && !is_acknowledgement(message) && message.type != kApp) return;
  Given& given = given_[message.from];
  if (message.term > given.term) given = {message.term, raft::kNoNode, given.acknowledged};
  if (candidate == raft::kNoNode) {
    const raft::Index last = message.entries.empty() ? message.index : message.entries.back().index;
    given.acknowledged = std::max(given.acknowledged, Position{message.term, last});
  } else if (message.term == given.term) {
    given.vote = candidate;
  }
  if (message.type != kVote) return;
  candidate_logs_[{message.term, message.from}] = {message.log_term, message.index};
}

bool Promises::is_broken_by(const raft::Message& message) const {
  const auto found = given_.find(message.from);
  if (found == given_.end()) return false;
  const Given& given = found->second;
  const raft::NodeId candidate = chosen_candidate(message);
  // The leader counts a read request that states a term like a response to its heartbeat.
  if (message.type == kReadIndex) {
    return message.log_term != raft::Term() && message.log_term < given.term;
  }
  if (candidate == raft::kNoNode) {
    const bool follows = is_acknowledgement(message) || message.type == kHeartbeatResp;
    return follows && message.term < given.term;
  }
  if (message.term < given.term) return true;
  if (message.term == given.term) return given.vote != candidate;
  if (message.type == kVote) return Position{message.log_term, message.index} < given.acknowledged;
  const auto log = candidate_logs_.find({message.term, candidate});
  return log != candidate_logs_.end() && log->second < given.acknowledged;
}

}  // namespace truss::simulator
