#pragma once

#include <map>
#include <optional>

#include "members/this_member.h"

namespace truss::server {

/// Asks the other members how they are, and stores the responses in ThisMember::health. Each peer
/// is asked independently, so that a silent peer does not delay the news of the others.
///
/// Lives on: `executor`, where `on_response` also runs.
class PeerHealthPoll {
 public:
  PeerHealthPoll(ThisMember& member, Executor& executor, std::function<void()> on_response);

  /// Sends a query to each peer that has none in flight.
  void ask();
  /// Discards what is known, including the responses that are still to arrive.
  void forget();

 private:
  struct Peer {
    bool asked = false;
    std::optional<PeerHealth> health;
  };

  void receive(const Member& peer, const std::optional<PeerVersions>& response);
  void publish();

  ThisMember& member_;
  Executor& executor_;
  const std::function<void()> on_response_;
  std::map<raft::NodeId, Peer> peers_;
  std::uint64_t generation_ = 0;  ///< counts the calls of forget()
};

}  // namespace truss::server
