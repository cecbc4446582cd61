#pragma once

#include <string_view>
#include <utility>

#include "members/this_member.h"
#include "requests/notification.h"

namespace truss::server {

/// The end of a member that was removed from the cluster for good: its owner hears of it once.
/// Thread: any.
class Removal {
 public:
  /// `executor` runs what the owner wants done.
  Removal(const ThisMember& member, Executor& executor) : member_(member), executor_(executor) {}

  /// Tells the owner, `after` a delay, that this member was removed.
  void leave(std::string_view why, Duration after) {
    member_.logger().warn("this member was removed from the cluster for good; stopping",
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
