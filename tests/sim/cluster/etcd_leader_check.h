#pragma once

#include <map>
#include <optional>
#include <string>

#include "truss/common/clock.h"
#include "truss/raft/types.h"

namespace truss::simulator {

/// Checks what an etcd leader expects of its followers. It confirms lease renewals without asking a
/// quorum, which is safe only if a follower that has responded to a heartbeat does not campaign for
/// an election timeout.
class EtcdLeaderCheck {
 public:
  /// A follower counts ticks, so its timeout can end up to two heartbeat intervals early.
  EtcdLeaderCheck(Duration heartbeat_interval, Duration election_timeout)
      : loyalty_(election_timeout - 2 * heartbeat_interval) {}

  /// Returns the rule that the member at `from` broke with this message, as the rest of a sentence.
  std::optional<std::string> observe(const std::string& from, const raft::Message& message,
                                     bool to_etcd, MonoTime now) {
    if (message.type == raft::MessageType::kHeartbeatResp && to_etcd) {
      responses_[from] = {message.term, now};
    }
    const auto last = responses_.find(from);
    if (message.type != raft::MessageType::kPreVote || last == responses_.end()) return {};
    const auto [term, time] = last->second;
    if (message.term != term + 1 || now - time >= loyalty_) return {};
    return "campaigns while its etcd leader can still confirm renewals";
  }
  /// A restarted member has forgotten its leader, as in etcd.
  void forget(const std::string& url) { responses_.erase(url); }

 private:
  const Duration loyalty_;
  std::map<std::string, std::pair<raft::Term, MonoTime>> responses_;
};

}  // namespace truss::simulator
