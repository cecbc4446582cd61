#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <vector>

#include "consensus/catch_up.h"
#include "consensus/sole_voter_guard.h"

namespace truss::server {

class RaftLoop;

/// Keeps a member that may have lost acknowledged state from voting, leading and serving.
///
/// The guard sees every message from a leader or a candidate before raft does. It collects the
/// evidence of a loss, and CatchUp then decides what the member may do. The evidence is one of
/// these:
///
/// 1. The repair of the WAL has saved the marker file (see start/wal_repair.h).
/// 2. The log holds only the bootstrap entries, but a peer reports that this member has run. The
///    guard holds messages and campaigns back until it has asked, so the log cannot grow and a
///    restart asks again. A member that merely starts late does not look like this, because it
///    publishes itself only after its log has grown.
/// 3. A heartbeat's commit index is beyond the end of the log. A leader never sends a commit index
///    that the follower has not acknowledged.
/// 4. The member considers itself the only voter, but has peers (see SoleVoterGuard).
///
/// Lives on: raft executor.
class LostDataGuard {
 public:
  /// What the data directory showed at startup.
  struct History {
    bool fresh = false;              ///< this start created the directory
    std::optional<LostData> loss;    ///< the contents of the marker file
    std::set<raft::NodeId> removed;  ///< by the snapshot and the committed entries
    /// The log begins with a bootstrap of this member alone, and holds no later membership change
    /// and no client request.
    bool blank = false;
    std::vector<raft::Entry> stranded{};  ///< intact entries after a gap in a corrupt WAL
  };
  using Position = RaftPosition;
  using Step = std::function<void(raft::Message)>;

  /// `log` is the durable part of the log. `step` receives the messages that were held back.
  LostDataGuard(const ThisMember& member, RaftLoop& loop, const raft::MemoryStorage& log,
                History history, Step step);

  /// Whether `message` comes from a leader or a candidate, and must pass through intercepts().
  static bool examines(const raft::Message& message) {
    using enum raft::MessageType;
    const raft::MessageType type = message.type;
    return type == kApp || type == kHeartbeat || type == kSnap || type == kVote ||
           type == kPreVote || type == kReadIndexResp;
  }
  /// Returns true if the guard holds back or drops `message`. May end the process.
  bool intercepts(raft::Message& message, const Position& position);
  /// Checks whether the member has caught up. Call it on every tick.
  void tick(const Position& position);
  /// Call this when a peer reports that this member's ID has been removed.
  void on_removed();

  /// Responds to a peer's request of the topic kLostEntriesTopic. Errors: the body is malformed.
  Result<std::string> respond(ByteView request) const;

  bool may_campaign() const {
    return !catch_up_.active() && sole_voter_.may_campaign() && may_elect();
  }
  /// False while a proposal could publish this member before its log has grown.
  bool may_propose() const { return !awaits_first_entry_ || !holds_only_bootstrap_entries(); }

 private:
  using Responses = std::vector<Result<PeerMembers>>;

  bool holds_only_bootstrap_entries() const;
  bool may_elect() const { return quorum_knows_no_run_ || !holds_only_bootstrap_entries(); }

  void ask_members(std::vector<Member> members, void (LostDataGuard::*check)(const Responses&));
  std::size_t count_listings(const Responses& responses) const;
  bool has_run_before(const Responses& responses) const;
  void check_before_electing(const Responses& responses);
  bool hold_until_confirmed(raft::Message& message);
  std::vector<Member> members_to_ask(const raft::Message& message) const;
  void check_responses(const Responses& responses);
  bool on_missing_entries(const raft::Message& heartbeat, const Position& position);

  const ThisMember& member_;
  RaftLoop& loop_;
  const raft::MemoryStorage& log_;
  const Step step_;
  const bool fresh_;
  const std::set<raft::NodeId> removed_;
  const raft::HardState initial_state_;
  const bool restored_;  ///< the log starts at the snapshot that a restore wrote
  CatchUp catch_up_;
  SoleVoterGuard sole_voter_;

  bool unconfirmed_;  ///< no leader has confirmed yet that this member has never run
  bool awaits_first_entry_;
  bool quorum_knows_no_run_;  ///< the member may take part in the cluster's first election
  bool polling_ = false;
  int failed_polls_ = 0;
  std::vector<raft::Message> held_;  ///< non-empty while a query is in flight
  int failed_queries_ = 0;
};

}  // namespace truss::server
