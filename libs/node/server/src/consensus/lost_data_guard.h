#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <vector>

#include "members/this_member.h"
#include "truss/raft/storage.h"
#include "truss/server/lost_data.h"

namespace truss::server {

class RaftLoop;

/// Keeps a member that may have lost acknowledged state from voting, leading and serving.
///
/// The guard sees every message from a leader or a candidate before raft does. It records evidence
/// of a loss in the marker file (see LostData) before it passes on any further message. There are
/// three kinds of evidence:
///
/// 1. The log holds only the bootstrap entries, but a peer reports that this member has run. The
///    guard holds messages back until it has asked, so the log cannot grow and a restart asks
///    again. A member that merely starts late does not look like this, because it publishes itself
///    only after its log has grown.
/// 2. A heartbeat's commit index is beyond the end of the log. A leader never sends a commit index
///    that the follower has not acknowledged.
/// 3. The log shows that the member bootstrapped alone and had stored no client request before this
///    start, but an unknown member leads a cluster with the same ID.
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
  };
  /// The raft loop's progress.
  struct Position {
    const raft::ConfState& conf;
    bool sole_voter;
    raft::Index applied;
  };
  using Step = std::function<void(raft::Message)>;

  /// `log` is the durable part of the log. `step` receives the messages that were held back.
  LostDataGuard(const ThisMember& member, RaftLoop& loop, const raft::MemoryStorage& log,
                History history, Step step);

  /// Whether `message` comes from a leader or a candidate, and must pass through intercepts().
  static bool examines(const raft::Message& message) {
    using enum raft::MessageType;
    const raft::MessageType type = message.type;
    return type == kApp || type == kHeartbeat || type == kSnap || type == kVote || type == kPreVote;
  }
  /// Returns true if the guard holds back or drops `message`. May end the process.
  bool intercepts(raft::Message& message, const Position& position);
  /// Checks whether the member has caught up. Call it on every tick.
  void tick(const Position& position);
  /// Call this when a peer reports that this member's ID has been removed.
  void on_removed();

  bool may_campaign() const { return !loss_; }
  /// False while a proposal could publish this member before its log has grown.
  bool may_propose() const { return !awaits_first_entry_ || !holds_only_bootstrap_entries(); }

 private:
  bool holds_only_bootstrap_entries() const;
  bool is_replaying_to_sole_voter(const Position& position) const;
  void record_origin();
  bool intercepts_as_sole_voter(const raft::Message& message, const Position& position);
  bool shows_wipe(const raft::Message& message) const;
  void report_stranger(const raft::Message& message);

  bool hold_until_confirmed(raft::Message& message);
  std::vector<Member> members_to_ask(const raft::Message& message) const;
  void check_responses(const std::vector<Result<PeerMembers>>& responses);

  bool on_missing_entries(const raft::Message& heartbeat, const Position& position);
  void request_another_leader(const raft::Message& heartbeat);
  bool intercepts_while_behind(const raft::Message& message);

  void fall_behind(raft::NodeId leader, raft::Index index);
  void finish_catching_up();
  void exit_as_wiped();

  const ThisMember& member_;
  RaftLoop& loop_;
  const raft::MemoryStorage& log_;
  const Step step_;
  const bool fresh_;
  const std::set<raft::NodeId> removed_;
  const raft::HardState initial_state_;
  const MonoTime started_;
  const bool restored_;  ///< the log starts at the snapshot that a restore wrote
  bool chosen_ = false;  ///< a restore or --force-new-cluster made this data authoritative
  bool blank_;           ///< History::blank, until the cluster gains a second voter

  std::optional<LostData> loss_;  ///< set while the member is catching up
  bool unconfirmed_;              ///< no peer has confirmed yet that this member has never run
  bool awaits_first_entry_;
  std::vector<raft::Message> held_;  ///< non-empty while a query is in flight
  int failed_queries_ = 0;
  raft::Term ignored_term_;  ///< its leader counts on entries that the log lacks
  MonoTime next_transfer_;
  std::size_t transfers_ = 0;
  bool reading_ = false;  ///< a read index request is in flight
  bool reported_stranger_ = false;
};

}  // namespace truss::server
