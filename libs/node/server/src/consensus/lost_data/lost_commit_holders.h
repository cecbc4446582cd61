#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "consensus/context/raft_context.h"
#include "truss/recovery/commit_check.h"

namespace truss::server {

/// Tracks the members that hold committed entries which this member's history lacks. Each one is
/// logged and counted in a metric, until it is removed or an operator has replaced its data.
/// Executor: raft.
class LostCommitHolders {
 public:
  /// Says whether a holder's response shows that it has this member's history again.
  using HasReturned = std::function<bool(const commit_check::Response&)>;

  LostCommitHolders(RaftContext& raft, HasReturned has_returned)
      : member_(raft.member), raft_(raft), has_returned_(std::move(has_returned)) {}

  void record(raft::NodeId holder, raft::Index commit);
  /// Handles a request to kLostCommitExtension. Errors: the body is malformed.
  Result<std::string> receive_report(ByteView body);
  /// Records the sender of `ack` if it has committed entries beyond this leader's log.
  void examine_acknowledgment(const raft::Message& ack);
  void tick();

 private:
  void ask(const Member& holder, std::uint64_t report);

  ThisMember& member_;
  RaftContext& raft_;
  const HasReturned has_returned_;
  /// Each holder has the number of its last report. The number is 0 for a member that sends no
  /// report, and thus keeps running on its own history.
  std::map<raft::NodeId, std::uint64_t> holders_;
  std::uint64_t reports_ = 0;
  MonoTime next_poll_{};
};

}  // namespace truss::server
