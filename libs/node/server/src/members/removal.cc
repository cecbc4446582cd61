#include "members/removal.h"

#include <algorithm>

#include "truss/recovery/peer_poll.h"

namespace truss::server {
namespace {

constexpr int kTimeoutsForLastVoter = 10;

}  // namespace

void Removal::leave(std::string_view why, Duration after) {
  if (!logged_.exchange(true)) {
    member_.logger().warn("this member was permanently removed from the cluster; stopping",
                          {{"local-member-id", id_text(member_.id)}, {"reason", why}});
  }
  executor_.post_at(member_.clock().now() + after, [this] {
    if (std::exchange(leaving_, true)) return;
    await_last_voter(member_.clock().now() +
                     kTimeoutsForLastVoter * member_.config.election_timeout);
  });
}

/// Until a voter learns that the removal is committed, it needs a majority of the old voters. Two
/// or more remaining voters form one, but a single one would wait for this member forever. A report
/// of the removal does not show that the voter knows, because it can come from a learner.
void Removal::await_last_voter(MonoTime deadline) {
  using Poll = PeerPoll<PeerMembers>;
  std::vector<Member> voters = member_.other_members();
  std::erase_if(voters, [](const Member& other) { return other.is_learner; });
  if (voters.size() != 1 || member_.clock().now() >= deadline) return removed_.notify();
  Poll::begin(
      std::move(voters),
      [this](const std::string& url, Poll::Answer answer) {
        member_.env.queries.members(url, member_.poll_timeout(), std::move(answer));
      },
      continue_on(executor_, [this, deadline](const std::vector<Result<PeerMembers>>& lists) {
        const Result<PeerMembers>& list = lists.front();
        if (list && std::ranges::count(list->members, member_.id, &Member::id) == 0) {
          return removed_.notify();
        }
        executor_.post_at(member_.clock().now() + member_.config.heartbeat_interval,
                          [this, deadline] { await_last_voter(deadline); });
      }));
}

}  // namespace truss::server
