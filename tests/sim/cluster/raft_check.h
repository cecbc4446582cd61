#pragma once

#include <map>
#include <optional>
#include <string>

#include "truss/raft/types.h"

namespace truss::simulator {

/// Checks raft's safety rules on the messages that members send: a term has one leader, a member
/// votes once per term, and a member never votes for a log that lacks committed entries which the
/// member has acknowledged. A broken rule shows here long before it loses a write.
class RaftCheck {
 public:
  /// Returns the rule that the sender of the message broke, as the rest of a sentence.
  std::optional<std::string> observe(const raft::Message& message);

 private:
  using Ballot = std::pair<raft::Term, raft::NodeId>;

  std::optional<std::string> check_vote(raft::Term term, raft::NodeId voter,
                                        raft::NodeId candidate);

  std::map<raft::Term, raft::NodeId> leaders_;
  std::map<raft::Term, raft::Index> commits_;  ///< the highest that each leader announced
  /// The highest committed index that each member acknowledged in each term.
  std::map<raft::NodeId, std::map<raft::Term, raft::Index>> acknowledged_;
  std::map<Ballot, raft::Index> candidate_logs_;  ///< the last index of each candidate
  std::map<Ballot, raft::NodeId> votes_;          ///< the choice of each voter
};

}  // namespace truss::simulator
