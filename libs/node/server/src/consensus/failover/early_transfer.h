#pragma once

#include <functional>
#include <optional>
#include <utility>

#include "truss/raft/types.h"

namespace truss::server {

/// Delays a leadership transfer to this member until the first heartbeat since its start.
///
/// A leader transfers its role to a member that has acknowledged its whole log. If that member has
/// restarted on an older copy of its data, only the commit index of a heartbeat reveals the loss.
/// Executor: raft.
class EarlyTransfer {
 public:
  /// `deliver_later` must step the message after the heartbeat that is being admitted.
  explicit EarlyTransfer(std::function<void(raft::Message)> deliver_later)
      : deliver_later_(std::move(deliver_later)) {}

  /// Returns false if it has taken `message`. `term` is this member's term.
  bool admit(raft::Message& message, raft::Term term) {
    if (had_heartbeat_ || message.term < term) return true;
    if (message.type == raft::MessageType::kTimeoutNow) {
      delayed_ = std::move(message);
      return false;
    }
    had_heartbeat_ = message.type == raft::MessageType::kHeartbeat;
    if (had_heartbeat_ && delayed_) deliver_later_(*std::exchange(delayed_, {}));
    return true;
  }

 private:
  const std::function<void(raft::Message)> deliver_later_;
  bool had_heartbeat_ = false;
  std::optional<raft::Message> delayed_;
};

}  // namespace truss::server
