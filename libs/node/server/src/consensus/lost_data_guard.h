#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "members/this_member.h"

namespace truss::server {

class RaftLoop;

/// Keeps a member that lost its data from voting: it could elect one that lacks acknowledged
/// writes.
///
/// A start on an empty directory asks the others whether this member has run before. If none of
/// them answers, it can't tell a new cluster from a wiped disk. So as long as the log holds the
/// founding entries alone, messages that show a longer history wait until their sender is asked.
///
/// Lives on: raft executor.
class LostDataGuard {
 public:
  enum class Log : std::uint8_t {
    kTrusted,
    kFoundedNow,      ///< by this start
    kFoundedEarlier,  ///< what the others know of this member may come from that run
  };
  using Step = std::function<void(raft::Message)>;

  /// `step` gets the messages that have waited.
  LostDataGuard(const ThisMember& member, RaftLoop& loop, Log log, Step step);

  /// True if it takes `message` away, for now or for good.
  bool intercepts(raft::Message& message) { return log_ != Log::kTrusted && examine(message); }
  /// Says once that the data is lost, and what to do.
  void report();

 private:
  bool examine(raft::Message& message);
  std::vector<Member> witnesses(raft::NodeId sender) const;
  void ask(raft::NodeId sender);
  void judge(const std::vector<Result<PeerMembers>>& answers);
  void found_lost();

  const ThisMember& member_;
  RaftLoop& loop_;
  Log log_;
  const Step step_;
  std::vector<raft::Message> held_;  ///< not empty while it asks
  bool reported_ = false;
};

}  // namespace truss::server
