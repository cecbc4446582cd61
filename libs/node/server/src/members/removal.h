#pragma once

#include <string_view>
#include <utility>

#include "members/this_member.h"
#include "requests/notification.h"

namespace truss::server {

/// Notifies the server's owner, once, that this member was permanently removed from the cluster.
/// Thread: any.
class Removal {
 public:
  /// `executor` runs the owner's callback.
  Removal(const ThisMember& member, Executor& executor) : member_(member), executor_(executor) {}

  /// Logs the removal and notifies the owner after the delay `after`.
  void leave(std::string_view why, Duration after) {
    member_.logger().warn("this member was permanently removed from the cluster; stopping",
                          {{"local-member-id", id_text(member_.id)}, {"reason", why}});
    executor_.post_at(member_.clock().now() + after, [this] { removed_.notify(); });
  }
  void on_removed(Task gone) { removed_.when_notified(std::move(gone)); }

 private:
  const ThisMember& member_;
  Executor& executor_;
  Notification removed_;
};

}  // namespace truss::server
