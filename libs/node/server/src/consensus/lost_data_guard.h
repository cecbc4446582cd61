#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "members/this_member.h"

namespace truss::server {

class RaftLoop;

/// Prevents a member that lost its data from voting, because its vote could elect a leader that
/// lacks acknowledged writes.
///
/// A member that starts on an empty directory asks the others whether it has run before. If none
/// responds, it cannot distinguish a new cluster from a wiped disk. While its log holds only the
/// bootstrap entries, the guard therefore holds back messages that show a longer history, until it
/// has asked their sender.
///
/// Lives on: raft executor.
class LostDataGuard {
 public:
  enum class Log : std::uint8_t {
    kTrusted,
    kBootstrappedNow,      ///< bootstrapped by this start
    kBootstrappedEarlier,  ///< bootstrapped by an earlier run, which the other members may remember
  };
  using Step = std::function<void(raft::Message)>;

  /// `step` receives the messages that were held back, once they are released.
  LostDataGuard(const ThisMember& member, RaftLoop& loop, Log log, Step step);

  /// Returns true if the guard holds back or drops `message`.
  bool intercepts(raft::Message& message) { return log_ != Log::kTrusted && examine(message); }
  /// Logs, only once, that the data is lost and how to replace the member.
  void report();

 private:
  bool examine(raft::Message& message);
  std::vector<Member> members_to_ask(raft::NodeId sender) const;
  void ask(raft::NodeId sender);
  void check_responses(const std::vector<Result<PeerMembers>>& answers);
  void on_data_lost();

  const ThisMember& member_;
  RaftLoop& loop_;
  Log log_;
  const Step step_;
  std::vector<raft::Message> held_;  ///< non-empty while a query is in flight
  bool reported_ = false;
};

}  // namespace truss::server
