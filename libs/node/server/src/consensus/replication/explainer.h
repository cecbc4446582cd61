#pragma once

#include <map>

#include "truss/common/clock.h"
#include "truss/common/log.h"
#include "truss/raft/status.h"

namespace truss::server {

/// Logs which follower does not respond, or lags and why: one line when a state has lasted, and one
/// when the follower has caught up.
///
/// Lives on: raft thread.
class Explainer {
 public:
  /// A follower that misses fewer entries is about to have them.
  static constexpr std::uint64_t kFewEntries = 5000;

  /// Checks once per `election_timeout`, which is `ticks` long.
  Explainer(Logger& logger, Duration election_timeout, std::uint64_t ticks)
      : logger_(logger), election_timeout_(election_timeout), election_ticks_(ticks) {}

  /// Whether it is time for look(), which costs a walk over the peers.
  bool due(MonoTime now) const { return now >= next_look_; }
  void look(const raft::Status& status, MonoTime now);

 private:
  struct Lag {
    raft::LagReason seen = raft::LagReason::kNone;
    raft::LagReason told = raft::LagReason::kNone;
  };

  void look_at_peer(const raft::PeerStatus& peer);
  raft::LagReason worth_a_word(const raft::PeerStatus& peer) const;

  Logger& logger_;
  const Duration election_timeout_;
  const std::uint64_t election_ticks_;
  MonoTime next_look_{};
  std::map<raft::NodeId, Lag> lags_;
};

}  // namespace truss::server
