#pragma once

#include <map>
#include <optional>

#include "truss/common/clock.h"
#include "truss/common/log.h"
#include "truss/raft/status.h"

namespace truss::server {

/// Says in the log what operators otherwise have to guess: why there is no leader, why this member
/// stopped leading, which follower lags and why. A line when a state has lasted, rarer and rarer
/// while it goes on, and one when a follower is back.
///
/// Lives on: raft thread.
class Explainer {
 public:
  /// A follower that misses fewer entries is about to have them.
  static constexpr std::uint64_t kFewEntries = 5000;

  /// Checks once per `election_timeout`, which is `ticks` long. A new leader logs nothing for three
  /// of them.
  Explainer(Logger& logger, Duration election_timeout, std::uint64_t ticks)
      : logger_(logger), election_timeout_(election_timeout), election_ticks_(ticks) {}

  /// Whether it is time for look(), which costs a walk over the peers.
  bool due(MonoTime now) const { return now >= next_look_; }
  void look(const raft::Status& status, MonoTime now);
  /// This member led until now.
  void stopped_leading(const raft::BasicStatus& status);

 private:
  struct Lag {
    raft::LagReason seen = raft::LagReason::kNone;
    raft::LagReason told = raft::LagReason::kNone;
  };

  void look_for_leader(const raft::Status& status, MonoTime now);
  void look_at_peer(const raft::PeerStatus& peer);
  raft::LagReason worth_a_word(const raft::PeerStatus& peer) const;

  Logger& logger_;
  const Duration election_timeout_;
  const std::uint64_t election_ticks_;
  MonoTime next_look_{};
  std::optional<MonoTime> leaderless_since_;
  Duration next_word_{};  // after so long without a leader
  std::map<raft::NodeId, Lag> lags_;
};

}  // namespace truss::server
