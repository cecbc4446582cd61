#include "upkeep/peer_health_poll.h"

#include <utility>

#include "members/version_poll.h"

namespace truss::server {

PeerHealthPoll::PeerHealthPoll(ThisMember& member, Executor& executor,
                               std::function<void()> on_response)
    : member_(member), executor_(executor), on_response_(std::move(on_response)) {}

void PeerHealthPoll::ask() {
  for (const Member& peer : member_.other_members()) {
    if (std::exchange(peers_[peer.id].asked, true)) continue;
    poll_versions(member_.env.queries, {peer}, member_.config.election_timeout,
                  [this, peer, generation = generation_](PolledVersions responses) {
                    executor_.post([this, peer, generation, response = std::move(responses[0])] {
                      if (generation == generation_) receive(peer, response);
                    });
                  });
  }
  publish();
}

void PeerHealthPoll::forget() {
  ++generation_;
  peers_.clear();
  member_.health.set_peers({}, 0, 0);
}

void PeerHealthPoll::receive(const Member& peer, const std::optional<PeerVersions>& response) {
  PeerHealth health{.id = peer.id, .reachable = response.has_value()};
  if (response) {
    // Earlier releases report a full disk, but no condition.
    health.condition = response->disk_full ? Condition::kFailing : response->condition;
    health.disk_full = response->disk_full;
    health.delay = response->delay;
  }
  peers_[peer.id] = {.asked = false, .health = health};
  publish();
  on_response_();
}

void PeerHealthPoll::publish() {
  std::vector<PeerHealth> known;
  std::size_t voters = 0;
  std::size_t other_voters = 0;
  const auto members = member_.members();
  for (const Member& member : *members) {
    if (!member.is_learner) ++voters;
    if (member.id == member_.id) continue;
    if (!member.is_learner) ++other_voters;
    if (const auto& health = peers_[member.id].health) {
      known.emplace_back(*health).is_learner = member.is_learner;
    }
  }
  member_.health.set_peers(std::move(known), voters, other_voters);
}

}  // namespace truss::server
