#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <vector>

#include "truss/recovery/commit_check.h"
#include "truss/server/vocabulary.h"

/// Decides how a member treats one leader, whose history may differ from the member's own.
///
/// The rule: a member drops the messages of a leader that conflicts with its committed entries. It
/// stops only if that leader has committed an entry of its own term. An election proves nothing,
/// because the terms of two histories are not comparable. A commit needs a quorum that has accepted
/// the leader's log, so a majority that sees the conflict never stops. A leader that was suspended
/// made its commits long ago, so it must also confirm that it has a quorum now (see QuorumProbe).
///
/// Such a leader's heartbeats can also suggest that the member has lost acknowledged entries. They
/// reach LostDataGuard only if the leader shows no conflict. A member that has been serving or was
/// restored demands the confirmation too, because it would have to exit.
///
/// All functions are pure. LostCommitGuard supplies the events and carries out the actions.
namespace truss::server::lost_commit {

struct Leadership {
  raft::NodeId leader{};
  raft::Term term{};

  friend auto operator<=>(const Leadership&, const Leadership&) = default;
};

enum class Phase : std::uint8_t {
  /// The member asks the leader about a committed entry. Snapshots and some appends wait.
  kAsking,
  /// The member compares the database of a snapshot with its own. Snapshots and appends wait.
  kComparing,
  /// There is no evidence against the leader.
  kFollowing,

  // In the remaining phases, the member drops the leader's messages.

  /// The member was just restored and the leader was not. The member follows it once it has a
  /// quorum, because a member that has run etcd may not know that it was restored.
  kGuardingRestore,
  /// The leader conflicts with a committed entry, and has not shown a quorum.
  kConflicting,
  /// The leader belongs to the cluster that a restore or --force-new-cluster has replaced.
  kFormerCluster,
  /// The conflicting leader has a quorum. The member asks for its origin, which decides the cause,
  /// and meanwhile drops the messages of all peers.
  kOutvoted,
  /// The process is about to end.
  kStopped,
};

struct State {
  // These fields describe the member when it first heard the leader, and never change.
  Leadership with{};
  MonoTime began{};
  raft::SnapshotMark entry{};               ///< the committed entry that the member asks about
  std::optional<std::uint32_t> checksum{};  ///< of that entry, if it is a client's request
  bool must_have_entry = false;  ///< the leader is wrong even if it merely lacks that entry
  bool only_restore = false;     ///< the member was restored, and no key has been written since
  bool is_first = false;         ///< this is the first leader since the member's start
  bool is_established = false;   ///< the member was restored, or had committed since its start

  Phase phase = Phase::kAsking;
  bool has_quorum = false;    ///< the leader has committed an entry of its own term
  bool is_confirmed = false;  ///< the leader has shown that it still has a quorum
  /// The leader expects entries that this established member lacks. Its messages are dropped until
  /// it is confirmed.
  bool is_doubted = false;
  raft::Index conflict{};  ///< a committed entry that the leader lacks or contradicts
  raft::Index compared{};  ///< the snapshot whose database has shown no fork
  int attempts_left = 0;
  bool asking = false;               ///< a kAsk is in flight
  bool asks_before_snapshot = true;  ///< the leader has neither responded nor sent a snapshot
  bool reported = false;
  MonoTime next_attempt{};
  MonoTime next_invitation{};
  MonoTime next_probe{};
  MonoTime last_heard{};
};

enum class Event : std::uint8_t {
  kTick,
  kMessage,
  // These events complete kAsk.
  kResponse,    ///< from the leader or a follower; empty if they do not serve the check
  kNotLeading,  ///< the sender no longer leads, and has stated only its origin
  kNoResponse,
  // These events complete kCompare.
  kSameHistory,
  kForked,
  kProbeResponse,  ///< completes kProbe
};

/// What the member observes at the time of an event.
struct Observations {
  const raft::Message& message;  ///< set for kMessage
  const commit_check::CommittedLog& log;
  MonoTime now{};
  Duration heartbeat_interval{};
  Duration election_timeout{};
  raft::Term term{};
  raft::Index last_index{};
  commit_check::Origin origin{};
  bool restored = false;           ///< the log began at a restore when the member started
  bool knows_commit_term = false;  ///< its entries were committed in `term` or earlier
  bool holds_messages = false;
  bool can_compare = false;   ///< the log has been replayed, and no comparison is running
  bool can_ask = true;        ///< false while the replay may yet add the leader and its URL
  bool can_probe = false;     ///< the other voters can form a quorum without this member
  bool reveals_loss = false;  ///< see lost_data::reveals_loss()

  // These fields are set for the events that complete kAsk.
  commit_check::Response response{};
  bool leader_is_member = false;
  bool leader_is_removed = false;

  raft::Index snapshot{};  ///< set for the events that complete kCompare
};

enum class Action : std::uint8_t {
  kAsk,
  kCompare,   ///< compare the database of the message's snapshot with the member's own
  kHold,      ///< postpone the message
  kRelease,   ///< examine the postponed messages again
  kDropHeld,  ///< drop the postponed messages
  kReject,    ///< stop following the leader, and remove the databases that it has sent
  kInvite,    ///< respond to one heartbeat, so that the leader sends an append or a snapshot
  kProbe,     ///< ask the leader to confirm its quorum
  kDefer,     ///< postpone the revealing heartbeat, and all elections, until kAsking has ended
  kReport,
  kTurnClientsAway,
  // These actions end the process.
  kStop,
  kExitNotRestored,
};

struct Step {
  State state;
  bool admit = false;             ///< raft may process the event's message
  std::vector<Action> actions{};  ///< to be carried out in order
};

/// Returns the first state. `state` holds the constant fields.
State start(State state);
Step step(const State& state, Event event, const Observations& facts);

inline bool rejects_leader(const State& state) { return state.phase >= Phase::kGuardingRestore; }
inline bool is_outvoted(const State& state) { return state.phase >= Phase::kOutvoted; }
/// Whether raft would only depose the sender of `facts.message`, because its term has passed.
bool is_outdated(const Observations& facts);
/// Whether the vote request in `facts.message` would elect the log of a rejected leader again.
bool rejects_candidate(const State& state, const Observations& facts);
/// Whether the leader has been silent for so long that its ID may have other data by now.
bool has_expired(const State& state, const Observations& facts);

}  // namespace truss::server::lost_commit
