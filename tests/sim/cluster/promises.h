#pragma once

#include <map>
#include <utility>

#include "truss/raft/types.h"

namespace truss::simulator {

/// Remembers what each member has promised with its votes and acknowledgements. A member on an
/// older copy of its directory cannot know that a message breaks such a promise; see
/// tests/sim/cluster/README.md.
class Promises {
 public:
  void record(const raft::Message& message);
  /// Whether the message is a second vote in a term, a vote for a log that may lack acknowledged
  /// entries, or a response to the leader of a term that the sender had left.
  bool is_broken_by(const raft::Message& message) const;

 private:
  using Position = std::pair<raft::Term, raft::Index>;
  struct Given {
    raft::Term term;    ///< the latest term with a vote or an acknowledgement
    raft::NodeId vote;  ///< in that term
    Position acknowledged;
  };

  std::map<raft::NodeId, Given> given_;
  std::map<std::pair<raft::Term, raft::NodeId>, Position> candidate_logs_;
};

}  // namespace truss::simulator
