#include "raft_check.h"

#include <algorithm>

namespace truss::simulator {

std::optional<std::string> RaftCheck::observe(const raft::Message& message) {
  using enum raft::MessageType;
  if (message.type == kApp || message.type == kHeartbeat) {
    if (message.type == kApp) {
      commits_[message.term] = std::max(commits_[message.term], message.commit);
    }
    if (leaders_.try_emplace(message.term, message.from).first->second != message.from) {
      return "is the second leader of term " + std::to_string(message.term.value());
    }
  } else if (message.type == kAppResp && !message.reject) {
    const raft::Index commit = commits_[message.term];
    raft::Index& acknowledged = acknowledged_[message.from][message.term];
    if (message.index >= commit) acknowledged = std::max(acknowledged, commit);
  } else if (message.type == kVote) {
    candidate_logs_[{message.term, message.from}] = message.index;
    return check_vote(message.term, message.from, message.from);
  } else if (message.type == kVoteResp && !message.reject) {
    return check_vote(message.term, message.from, message.to);
  }
  return std::nullopt;
}

std::optional<std::string> RaftCheck::check_vote(raft::Term term, raft::NodeId voter,
                                                 raft::NodeId candidate) {
  const auto [vote, first] = votes_.try_emplace({term, voter}, candidate);
  if (vote->second != candidate) return "voted twice in term " + std::to_string(term.value());
  const raft::Index last = candidate_logs_[{term, candidate}];
  // An acknowledgement in this term or a later one came after the vote, even if it was sent first.
  raft::Index acknowledged;
  for (const auto& [earlier, index] : acknowledged_[voter]) {
    if (earlier < term) acknowledged = std::max(acknowledged, index);
  }
  if (!first || last >= acknowledged) return std::nullopt;
  return "voted in term " + std::to_string(term.value()) + " for a log that ends at index " +
         std::to_string(last.value()) + ", although it had acknowledged the committed index " +
         std::to_string(acknowledged.value());
}

}  // namespace truss::simulator
