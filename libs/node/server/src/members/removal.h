#pragma once

#include <atomic>
#include <string_view>
#include <utility>

#include "requests/notification.h"
#include "state/this_member.h"

namespace truss::server {

/// Notifies the server's owner, once, that this member was permanently removed from the cluster.
/// Thread: any.
class Removal {
 public:
  /// `executor` runs the owner's callback.
  Removal(const ThisMember& member, Executor& executor) : member_(member), executor_(executor) {}

  /// Logs the removal and notifies the owner after the delay `after`. If only one voter remains,
  /// the notification also waits up to ten election timeouts until that voter has applied the
  /// removal.
  void leave(std::string_view why, Duration after);
  void on_removed(Task gone) { removed_.when_notified(std::move(gone)); }

 private:
  void await_last_voter(MonoTime deadline);

  const ThisMember& member_;
  Executor& executor_;
  Notification removed_;
  std::atomic<bool> logged_{false};
  bool leaving_ = false;  ///< used only on the executor
};

}  // namespace truss::server
