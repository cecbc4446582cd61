#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "truss/raft/snapshot_mark.h"
#include "truss/raft/storage.h"
#include "truss/recovery/lost_data.h"
#include "truss/server/vocabulary.h"

namespace truss::server {

inline bool asks_vote(const raft::Message& message) {
  return message.type == raft::MessageType::kVote || message.type == raft::MessageType::kPreVote;
}

}  // namespace truss::server

/// Decides what a member may do if it may have lost state that it had acknowledged. Raft's safety
/// assumes that this never happens: a member that forgets a vote can elect two leaders in one term,
/// and one that forgets an entry can elect a leader that lacks a committed write.
///
/// step() is a pure function. LostDataGuard supplies the events and carries out the actions.
///
/// Terms:
/// - The bootstrap entries are the membership changes with which a new cluster's log begins.
/// - A member "has run" once it has published its client URLs (see has_run()).
/// - A member is blank if it has bootstrapped a cluster of one, and its log holds no later
///   membership change and no client request.
/// - The gap is the range of entries that a corrupt WAL has lost.
namespace truss::server::lost_data {

/// | Phase        | Votes for                                         | Campaigns  | Serves |
/// |--------------|---------------------------------------------------|------------|--------|
/// | kTrusted     | any candidate                                     | yes (1, 2) | yes    |
/// | kUnproven    | a log that has only the bootstrap entries (1)     | yes (1, 2) | yes    |
/// | kUnknownLoss | the only other voter                              | no         | no     |
/// | kBoundedLoss | a log at `required_end`, or the leader who set it | no         | no     |
/// | kExactLoss   | a log at `required_end`                           | no         | no     |
/// | kContested   | no unknown member                                 | no         | yes    |
/// | kWiped       | no candidate                                      | no         | no     |
///
/// (1) Not while State::awaits_quorum. (2) Not while State::listening.
enum class Phase : std::uint8_t {
  /// There is no evidence of a loss.
  kTrusted,
  /// The log holds only the bootstrap entries, so the member is either new or wiped. It accepts no
  /// entry before it has asked its peers, so a restart returns to this phase.
  kUnproven,
  /// The member has lost entries, terms or votes, and does not know which. It follows no leader.
  kUnknownLoss,
  /// A leader has proved that it has a quorum without this member, which bounds the loss:
  /// `required_end` is any entry of the term after that leader's. A linearizable read ends the
  /// phase.
  kBoundedLoss,
  /// The member knows its term, its vote and its last entry before the loss. That entry serves as
  /// `required_end`, and the phase ends when the log has reached it.
  kExactLoss,
  /// The member considers itself the only voter, but an unknown member suggests otherwise. The
  /// phase ends when the unknown members are silent.
  kContested,
  /// The directory is not part of the cluster's history. The process is about to end.
  kWiped,
};

struct State {
  // These fields describe the start of the process, and never change.
  raft::HardState initial{};   ///< the term and the commit index in the WAL
  raft::Index initial_end{};   ///< the last index of the log
  bool forced = false;         ///< --force-new-cluster was set for an existing directory
  bool restored = false;       ///< the log starts at the snapshot that a restore wrote
  bool authoritative = false;  ///< a restore or --force-new-cluster has ever chosen this data
  bool bootstraps_single_member = false;  ///< the flags describe a new cluster of one

  Phase phase = Phase::kTrusted;
  /// The contents of the marker file, which survives restarts. Absent in kTrusted and kUnproven.
  std::optional<LostData> loss_marker{};
  bool awaits_first_entry = false;  ///< the log holds only the bootstrap of several members
  bool awaits_quorum = false;       ///< no quorum has confirmed yet that this member is new
  bool blank = false;               ///< the member is blank and has no second voter yet
  bool listening = false;           ///< a blank member listens for peers before it leads
  bool polling = false;             ///< a kPollPeers is in flight
  bool reading = false;             ///< a kRead is in flight
  bool read_is_outdated = false;    ///< new evidence of a loss arrived during that kRead
  int failed_polls = 0;             ///< consecutive polls while a quorum has raft connections
  int failed_queries = 0;           ///< kHold queries that no peer has confirmed
  raft::Term ignored_term{};        ///< the leader of this term expects entries that the log lacks
  Duration last_contested{};        ///< the uptime when an unknown member last contested this one
  std::optional<Duration> deadline{};  ///< the uptime of the next kAdvise, or of kExitNoCopy
};

enum class Event : std::uint8_t {
  kTick,
  kAppend,         ///< the durable log has changed
  kMessage,        ///< from a leader or a candidate; term 0: an unknown member has connected
  kPollResponse,   ///< completes kPollPeers
  kQueryResponse,  ///< completes kHold; carries the postponed message if a leader sent it
  kProbeResponse,  ///< completes kProbe; the message holds the leader's read index
  kFetchProgress,  ///< follows kFetchEntries, if all entries that were fetched are durable
  kReadSucceeded,  ///< completes kRead
  kReadFailed,
  kLossMarkerRemoved,  ///< completes kRemoveLossMarker
  kRestoredPeer,       ///< a peer has keys from a restore (see extensions/origin.h)
  kRemoved,            ///< a peer reports that this member's ID has been removed
};

/// What the member observes at the time of an event.
struct Observations {
  const raft::Message& message;  ///< empty unless the event has a message
  const raft::ConfState& conf;   ///< as of the applied entries
  raft::NodeId self{};
  Duration uptime{};
  Duration election_timeout{};
  raft::Term term{};
  raft::NodeId leader{};
  raft::Index applied{};
  raft::Index last_index{};          ///< includes the entries that are not durable yet
  raft::SnapshotMark durable_end{};  ///< the last durable entry
  raft::Index restored_end{};        ///< the last entry before the gap
  bool only_bootstrap = false;       ///< the durable log holds only the bootstrap entries
  bool sole_voter = false;
  bool leads = false;
  bool has_own_requests = false;  ///< it leads alone, and has stored requests since its start
  bool is_removed = false;        ///< the directory listed this member as removed at its start
  bool sender_is_removed = false;
  bool awaits_sender = false;  ///< the sender may still supply lost entries

  // These fields are set for kPollResponse and kQueryResponse.
  bool peer_knows_run = false;      ///< a peer has stored that this member has run
  bool peer_knows_removal = false;  ///< a peer has applied this member's removal
  std::size_t peers = 0;
  std::size_t listing_peers = 0;    ///< those that have responded and list this member
  std::size_t connected_peers = 0;  ///< those that have a raft connection to this member

  // These fields are set for kFetchProgress.
  bool gap_is_uncommitted = false;  ///< no other voter ever had the first lost entry
  bool gap_has_no_copy = false;     ///< no peer has that entry, and no leader can be elected

  /// The log holds a membership change that is not applied. This is set for kFetchProgress, and for
  /// a message to the only voter.
  bool conf_change_pending = false;
};

struct Permissions {
  bool vote = false;    ///< raft may process this event's vote request
  bool follow = false;  ///< raft may process this event's message from a leader
  bool campaign = false;
  bool propose = false;
  bool apply_early = false;  ///< apply committed entries before they are durable on this member
  bool state_term = false;   ///< put its term in read requests, to count toward their quorum
  bool serve = false;        ///< become ready for clients
};

enum class Action : std::uint8_t {
  kSaveLossMarker,
  kRemoveLossMarker,
  kStepDown,
  kPollPeers,        ///< ask all peers for their member lists
  kHold,             ///< postpone the message, and ask its sender or all peers for member lists
  kProbe,            ///< ask the sender for a read index
  kRequestTransfer,  ///< ask the sender to hand over its leadership
  kFetchEntries,     ///< ask the peers for the lost entries
  kRead,             ///< start a linearizable read
  kLeave,            ///< stop, because this member was removed
  // These actions write a message to the diagnostic log.
  kReportLoss,
  kReportUncommitted,
  kReportCaughtUp,
  kReportContest,
  kReportUnknownMember,
  kReportDial,
  kAdvise,
  // These actions end the process.
  kExitWiped,
  kExitNotRestored,
  kExitRestoredTooShort,
  kExitWasServing,
  kExitUnknownLeader,
  kExitNoCopy,
};

struct Step {
  State state;
  Permissions may{};
  std::vector<Action> actions{};  ///< to be carried out in order, before `may` takes effect
};

/// Returns the first step. `state` holds the constant fields, `loss_marker`, `blank` and
/// `listening`.
Step start(State state, bool only_bootstrap);
Step step(const State& state, Event event, const Observations& facts);

/// Whether the phase is kUnknownLoss, kBoundedLoss or kExactLoss.
bool is_catching_up(const State& state);
/// Whether `facts.message` is a heartbeat that can make a trusted member record a loss or exit.
bool reveals_loss(const State& state, const Observations& facts);
/// Whether the log is still a prefix of the one that the member had, and can be restored to it.
bool restores_log(const State& state);
/// Returns the most recent entry that the member can ever have had, if its log ends at `end` now.
raft::SnapshotMark latest_entry_ever(const State& state, raft::SnapshotMark end);

}  // namespace truss::server::lost_data
