#include "consensus/lost_data/lost_data_machine.h"

#include <algorithm>
#include <utility>

#include "truss/wal/sync_record.h"

/// Decides what a member may do if it may have lost entries or votes that it had acknowledged.
/// Rules::handle() dispatches each event, and each admit*() function returns whether raft may
/// process the message. The sections of Rules cover the three ways in which a loss shows:
/// 1. The log has only the bootstrap entries (kUnproven). The member is new (kTrusted), unless a
///    peer knows that it "has run", that is, published its client URLs (kWiped).
/// 2. The log lacks acknowledged entries. LostData::required_end is unknown (kUnknownLoss), derived
///    from a leader's term (kBoundedLoss), or the member's own former last entry (kExactLoss).
/// 3. An unknown member with this cluster's ID contacts the only voter (kContested).
///
/// A blank member has bootstrapped a cluster of one, and has stored no request since. See
/// lost_data_machine.h for each field.
namespace truss::server::lost_data {
namespace {

using enum Action;
using enum Phase;

/// After this many queries without a response, the member follows the leader without voting.
constexpr int kMaxFailedQueries = 3;
/// After this many polls without a quorum of responses, a raft connection counts as a response.
constexpr int kMaxFailedPolls = 20;
/// For this long after a start, an unknown member's vote request is evidence. Later, it more likely
/// comes from a forgotten member of an earlier cluster.
constexpr Duration kUnknownMemberWindow = std::chrono::minutes(1);
/// Etcd and Truss dial a missing peer every 100 ms.
constexpr Duration kListeningTime = std::chrono::milliseconds(300);
/// The number of election timeouts that a condition must last before the member acts on it: the
/// silence of unknown members, the lack of a leader, or the lack of a copy of a lost entry.
constexpr int kElectionTimeoutsToWait = 10;
constexpr int kTimeoutsBetweenAdvice = 60;

Phase phase_of(const LostData& marker) {
  if (marker.kind == LostData::Kind::kWiped) return kWiped;
  if (marker.kind == LostData::Kind::kContested) return kContested;
  if (marker.is_exact()) return kExactLoss;
  return marker.has_required_end() ? kBoundedLoss : kUnknownLoss;
}

Permissions permissions(const State& s) {
  const bool unmarked = s.phase == kTrusted || s.phase == kUnproven;
  const bool intact = unmarked && !s.awaits_quorum && !s.listening;
  return {
      // A candidate votes for itself, and a leader must have every committed entry.
      .campaign = intact,
      // The first proposal publishes the member. If that preceded its first entry, a restart would
      // find a member that has run and has only the bootstrap entries, which means wiped.
      .propose = !s.awaits_first_entry,
      // A member that catches up concludes from applied entries that it has stored them again.
      .apply_early = intact,
      // A member that has lost data may have forgotten a later term.
      .state_term = intact,
      // An operator stops the next member as soon as this one is ready, so it must be able to vote.
      .serve = unmarked || s.phase == kContested};
}

/// Computes one step: changes a copy of the state, and collects the actions.
struct Rules {
  State& s;
  const Observations& f;
  const raft::Message& m;  ///< the event's message, which is `f.message`
  std::vector<Action>& actions;

  /// Returns whether raft may process the event's message.
  bool handle(Event event) {
    if (s.phase == kWiped) return false;
    // A member is elected, or accepts an entry, only after it has asked its peers.
    if (!f.only_bootstrap) s.awaits_first_entry = s.awaits_quorum = false;
    if (s.phase == kUnproven && (f.leads || !f.only_bootstrap)) s.phase = kTrusted;
    // clang-format off
    switch (event) {
      case Event::kMessage: return admit();
      case Event::kAppend: break;
      case Event::kTick: on_tick(); break;
      case Event::kPollResponse: on_poll_response(); break;
      case Event::kQueryResponse: on_query_response(); break;
      case Event::kProbeResponse: if (s.phase == kUnknownLoss) bound_loss(m.index); break;
      case Event::kFetchProgress: if (restores_log(s)) on_fetch_progress(); break;
      case Event::kReadSucceeded: on_read(true); break;
      case Event::kReadFailed: on_read(false); break;
      case Event::kLossMarkerRemoved: on_loss_marker_removed(); break;
      case Event::kRestoredPeer: if (f.only_bootstrap) exit_as_wiped(kExitNotRestored); break;
      case Event::kRemoved: on_removed(); break;
    }
    // clang-format on
    return false;
  }

  bool admit() {
    // The transport rejects removed members too, but only after their removal has been replayed.
    if (f.sender_is_removed) return false;
    if (m.term == raft::Term()) return admit_dial();
    if (!is_catching_up(s) && is_single_member()) return admit_unknown_member();
    if (m.to != f.self) return true;  // Raft rejects the message.
    if (s.phase == kUnproven) return admit_unproven();
    // A leader never sends a commit index that the follower has not acknowledged.
    const bool reveals_loss = lacks_acknowledged() && m.commit > f.durable_end.index;
    if (!is_catching_up(s)) return !reveals_loss || admit_revealing_heartbeat();
    return asks_vote(m) ? may_vote() : may_follow();
  }

  void on_tick() {
    if (f.conf.voters.size() > 1) s.blank = false;
    if (f.uptime >= kListeningTime) s.listening = false;
    if (s.phase == kContested && f.uptime - s.last_contested >= patience()) act(kRemoveLossMarker);
    if (!has_replayed()) return;
    if (is_catching_up(s)) return tick_catching_up();
    if (s.awaits_quorum && !std::exchange(s.polling, true)) act(kPollPeers);
  }

  // --- The marker ------------------------------------------------------------------------------

  /// Evidence is on disk before anything depends on it, so that a restart cannot forget it.
  void record(const LostData& marker) {
    s.loss_marker = marker;
    s.phase = phase_of(marker);
    s.read_is_outdated = true;
    act(kSaveLossMarker);
  }

  /// This is the only way out of a phase that has a marker. If the removal fails, the member stays
  /// restricted, as it would after a restart, and a later tick tries again.
  void on_loss_marker_removed() {
    if (is_catching_up(s)) act(kReportCaughtUp);
    s.phase = kTrusted;
    s.loss_marker.reset();
    s.ignored_term = {};
  }

  /// `leader`, if there is one, has shown that the member had acknowledged `index`.
  void begin_loss(raft::NodeId leader, raft::Index index) {
    record({LostData::Kind::kBehind, leader, index});
    s.deadline.reset();
    act(kStepDown);
    act(kReportLoss);
  }

  void exit_as_wiped(Action exit) {
    record({LostData::Kind::kWiped});
    act(exit);
  }

  /// A member that was replaced earlier and then wiped bootstraps with its first, removed ID. The
  /// marker tells --rejoin that this directory holds nothing of its own. That is also true after a
  /// repair has copied a peer's database, which lists the ID as removed.
  void on_removed() {
    if (f.only_bootstrap || (is_catching_up(s) && f.is_removed)) record({LostData::Kind::kWiped});
  }

  // --- A log with only the bootstrap entries ---------------------------------------------------

  /// A candidate that has only the bootstrap entries holds the cluster's first election. Any other
  /// sender may belong to a cluster in which this member has run before.
  bool admit_unproven() {
    if (asks_vote(m) && m.log_term <= kBootstrapTerm) return !s.awaits_quorum;
    act(kHold);
    return false;
  }

  /// A wiped member may have voted in any term, so it must not vote again, even for itself. A
  /// member that merely starts late has not published itself, so no peer knows of a run; see
  /// permissions().
  void on_poll_response() {
    s.polling = false;
    if (!s.awaits_quorum || is_catching_up(s)) return;
    if (f.peer_knows_run) return on_earlier_run(raft::kNoNode);
    if (f.peer_knows_removal) return act(kLeave);
    // Both sides count this member in addition to its peers.
    const auto is_quorum = [&](std::size_t peers) { return 2 * (peers + 1) > f.peers + 1; };
    s.failed_polls = is_quorum(f.connected_peers) ? s.failed_polls + 1 : 0;
    s.awaits_quorum = !is_quorum(f.listing_peers) && s.failed_polls <= kMaxFailedPolls;
  }

  /// If nothing is decided, the sender repeats its message, which starts another query.
  void on_query_response() {
    // A member that has been elected in the meantime may have published itself since the query.
    if (s.phase != kUnproven) return;
    if (f.peer_knows_run) return on_earlier_run(m.from);
    if (f.listing_peers > 0) {
      s.phase = kTrusted;
    } else if (m.from != raft::kNoNode && ++s.failed_queries >= kMaxFailedQueries) {
      begin_loss(m.from, raft::Index());
    }
  }

  /// etcd publishes a member as soon as it knows a leader. A directory that had
  /// seen a later term before this start may therefore be intact, although the member has run.
  void on_earlier_run(raft::NodeId leader) {
    if (s.initial.term <= kBootstrapTerm) return exit_as_wiped(kExitWiped);
    begin_loss(leader, raft::Index());
  }

  // --- A log that lacks acknowledged entries ---------------------------------------------------

  /// Handles a heartbeat whose commit index shows that this member has lost acknowledged entries.
  bool admit_revealing_heartbeat() {
    // Raft's response to an outdated leader makes that leader step down.
    const bool outdated = m.term < f.term;
    // The operator has given up the entries of the old cluster.
    if (s.forced) return outdated;
    // A restore can reuse the IDs of a cluster that still runs. A marker would keep the restored
    // members from electing a leader after the old members have been stopped.
    if (s.restored) {
      if (!outdated && (f.leader == raft::kNoNode || f.leader == m.from)) {
        act(kExitRestoredTooShort);
      }
      return outdated;
    }
    // The replay may yet show that the sender is unknown, and the marker must survive that.
    if (s.phase == kContested && !has_replayed()) return false;
    begin_loss(m.from, m.commit);
    // The member has applied new entries, so it may be serving. Only a restart ends that.
    if (f.applied <= s.initial.commit) return may_follow();
    act(kExitWasServing);
    return false;
  }

  /// A candidate must have every committed entry that this member has lost, because this member
  /// may be the only one in the candidate's quorum that had such an entry.
  bool may_vote() const {
    const LostData& loss = *s.loss_marker;
    const bool reaches_required_end = !wal::is_behind({m.index, m.log_term}, loss.required_end);
    if (s.phase == kExactLoss) return reaches_required_end;
    if (s.phase == kUnknownLoss) return m.index >= loss.index && is_only_other_voter();
    // The leader that has set the required end has every entry that this member lost.
    const bool set_required_end = m.from == loss.leader && m.term >= loss.required_end.term;
    return reaches_required_end || (set_required_end && m.index >= loss.index);
  }

  /// The member may have left the sender's term, and must not give a deposed leader a quorum.
  bool may_follow() {
    if (m.term < f.term) return true;  // Raft's response makes that leader step down.
    if (lacks_acknowledged() && exceeds_required_end()) begin_loss(m.from, m.commit);
    if (s.phase == kUnknownLoss && is_only_other_voter()) bound_loss(raft::Index());
    if (s.phase == kUnknownLoss) {
      // While its heartbeats are ignored, the leader responds only if a quorum without this member
      // still follows it. That quorum overlaps every quorum that this member has been part of, so
      // the member has not helped to elect a later leader.
      act(kProbe);
      return false;
    }
    if (s.phase == kBoundedLoss && m.term + 1 < s.loss_marker->required_end.term) return false;
    if (restores_log(s) && f.awaits_sender) return false;
    if (lacks_acknowledged()) {
      // A leader never resends entries that a follower has acknowledged, but its successor does.
      s.ignored_term = m.term;
      s.read_is_outdated = true;
      act(kRequestTransfer);
    }
    if (m.term == s.ignored_term) return false;
    // Once a leader has changed the log, the entries of the former log may no longer fit.
    const bool appends = !m.entries.empty() && m.index <= f.restored_end;
    if (restores_log(s) && (appends || m.type == raft::MessageType::kSnap)) {
      record({LostData::Kind::kBehind, m.from, s.loss_marker->index, s.loss_marker->required_end});
    }
    return true;
  }

  /// Whether the heartbeat shows that the member had acknowledged entries beyond the recorded
  /// required end.
  bool exceeds_required_end() const {
    if (s.phase == kExactLoss) return m.commit > s.loss_marker->required_end.index;
    return s.phase == kBoundedLoss && m.term >= s.loss_marker->required_end.term;
  }

  /// In a cluster of two, the other voter is part of every quorum.
  bool is_only_other_voter() const {
    const std::vector<raft::NodeId>& voters = f.conf.voters;
    return has_replayed() && voters.size() == 2 && std::ranges::count(voters, m.from) == 1 &&
           std::ranges::count(voters, f.self) == 1 &&
           (s.loss_marker->leader == raft::kNoNode || s.loss_marker->leader == m.from);
  }

  /// Sets the required end to the term after the sender's. Everything that this member has
  /// acknowledged is from the sender's term or earlier, so a log with a later entry has all of it
  /// that is committed.
  void bound_loss(raft::Index commit) {
    const raft::SnapshotMark required_end{raft::Index(), m.term + 1};
    record({LostData::Kind::kBehind, m.from, std::max(commit, s.loss_marker->index), required_end});
  }

  void tick_catching_up() {
    // An offline tool or etcd has made this member the only voter since the marker was written. A
    // learner may still have the entries of an exact loss.
    const bool alone = f.sole_voter && f.applied == s.initial.commit;
    if (alone && (s.phase != kExactLoss || f.conf.learners.empty())) return act(kRemoveLossMarker);
    if (s.phase == kExactLoss) {
      if (!wal::is_behind(f.durable_end, s.loss_marker->required_end))
        return act(kRemoveLossMarker);
      if (restores_log(s)) act(kFetchEntries);
      return;
    }
    // Members that do not know what they have lost cannot vote, so a majority of them waits
    // forever.
    if (has_lasted(f.leader == raft::kNoNode)) {
      s.deadline = f.uptime + kTimeoutsBetweenAdvice * f.election_timeout;
      act(kAdvise);
    }
    if (s.phase != kBoundedLoss || s.reading || f.leader == raft::kNoNode) return;
    if (f.term <= s.ignored_term || f.term + 1 < s.loss_marker->required_end.term) return;
    s.reading = true;
    s.read_is_outdated = false;
    act(kRead);
  }

  /// A linearizable read succeeds when this member has applied, and therefore stored, everything
  /// that a leader with a quorum had committed when the read began.
  void on_read(bool succeeded) {
    s.reading = false;
    if (succeeded && s.phase == kBoundedLoss && !s.read_is_outdated) act(kRemoveLossMarker);
  }

  void on_fetch_progress() {
    // With a pending membership change, the known voters may not be the ones that could commit.
    if (f.gap_is_uncommitted && !f.conf_change_pending) {
      act(kReportUncommitted);
      return act(kRemoveLossMarker);
    }
    if (has_lasted(f.leader == raft::kNoNode && f.gap_has_no_copy)) act(kExitNoCopy);
  }

  // --- A member that considers itself the only voter -------------------------------------------
  //
  // Its cluster may have grown since the directory was wiped or copied. No quorum stops such a
  // member from acknowledging writes, and the only evidence is an unknown member.

  /// Whether the member is the only voter, or will be when it has replayed its log.
  bool is_single_member() const {
    return f.sole_voter || (f.conf.voters.empty() && !has_replayed() && s.bootstraps_single_member);
  }

  /// Handles a connection from an unknown member. A blank member receives one only if a running
  /// cluster already has a member at this peer URL, which means that this directory was wiped.
  bool admit_dial() {
    if (s.listening && f.sole_voter && m.from != f.self && !is_catching_up(s)) {
      act(kReportDial);
      exit_as_wiped(kExitWiped);
    }
    return false;
  }

  bool admit_unknown_member() {
    if (!f.sole_voter || !has_replayed() || m.term <= kBootstrapTerm) return false;
    const bool contested = s.phase == kContested;
    // The member has stored requests that another leader cannot have, so it must follow none.
    const bool forked = f.has_own_requests || (contested && s.loss_marker->index != raft::Index());
    if (!asks_vote(m) && !s.authoritative && !s.blank && !forked) return follow_unknown_member();
    // An entry that is not applied yet may add or promote the sender. A learner can apply its
    // promotion before the leader does.
    if ((f.applied < s.initial_end || f.conf_change_pending) && !contested) return false;
    // A leader's message is always evidence. A vote request is evidence only if it comes early,
    // from a candidate that has more than the bootstrap entries.
    const bool recent = contested || f.uptime < kUnknownMemberWindow;
    const bool is_evidence = !asks_vote(m) || (recent && m.log_term > kBootstrapTerm);
    if (s.authoritative || !is_evidence) {
      act(kReportUnknownMember);
    } else if (s.blank) {
      exit_as_wiped(kExitWiped);
    } else {
      contest(forked);
    }
    return false;
  }

  /// The member follows an unknown member that leads, as etcd does.
  bool follow_unknown_member() {
    if (lacks_acknowledged() && m.term >= f.term) {
      // Either side may be the outdated one, so the directory is not marked as wiped.
      record({LostData::Kind::kContested, m.from, f.last_index});
      act(kExitUnknownLeader);
      return false;
    }
    if (s.phase == kContested) act(kRemoveLossMarker);
    return true;
  }

  /// Enters kContested. `forked` says that this member has stored requests that the unknown member
  /// lacks.
  void contest(bool forked) {
    s.last_contested = f.uptime;
    act(kReportContest);
    if (s.phase == kContested) return;
    record({LostData::Kind::kContested, m.from, forked ? f.durable_end.index : raft::Index()});
    act(kStepDown);
  }

  // --- Helpers ---------------------------------------------------------------------------------

  void act(Action action) { actions.push_back(action); }
  Duration patience() const { return kElectionTimeoutsToWait * f.election_timeout; }
  /// Whether the member knows every membership change that was committed before its start.
  bool has_replayed() const { return f.applied >= s.initial.commit; }
  /// Whether the message is a heartbeat that commits entries beyond the end of this member's log.
  bool lacks_acknowledged() const {
    return m.type == raft::MessageType::kHeartbeat && m.commit > f.last_index;
  }

  /// Whether `condition` has held without interruption until the deadline, which it sets.
  bool has_lasted(bool condition) {
    s.deadline = condition ? s.deadline.value_or(f.uptime + patience()) : std::optional<Duration>();
    return condition && f.uptime >= *s.deadline;
  }
};

}  // namespace

Step start(State state, bool only_bootstrap) {
  if (state.loss_marker) {
    state.phase = phase_of(*state.loss_marker);
  } else if (only_bootstrap) {
    state.phase = kUnproven;
    state.awaits_first_entry = state.awaits_quorum = state.initial_end > raft::Index{1};
  }
  return {state, permissions(state)};
}

Step step(const State& state, Event event, const Observations& facts) {
  Step out{state};
  const bool admitted = Rules{out.state, facts, facts.message, out.actions}.handle(event);
  out.may = permissions(out.state);
  (asks_vote(facts.message) ? out.may.vote : out.may.follow) = admitted;
  return out;
}

bool is_catching_up(const State& state) {
  return state.phase == kUnknownLoss || state.phase == kBoundedLoss || state.phase == kExactLoss;
}

bool reveals_loss(const State& state, const Observations& facts) {
  const raft::Message& message = facts.message;
  const bool is_ignored =
      facts.sender_is_removed || state.forced || (state.restored && message.term < facts.term);
  return state.phase == kTrusted && !is_ignored && message.type == raft::MessageType::kHeartbeat &&
         message.commit > facts.last_index;
}

bool restores_log(const State& state) {
  return state.phase == kExactLoss && state.loss_marker->leader == raft::kNoNode;
}

raft::SnapshotMark latest_entry_ever(const State& state, raft::SnapshotMark end) {
  if (state.phase == kUnknownLoss || state.phase == kWiped) {
    return {end.index, raft::Term(UINT64_MAX)};
  }
  const bool falls_short =
      is_catching_up(state) && wal::is_behind(end, state.loss_marker->required_end);
  return falls_short ? state.loss_marker->required_end : end;
}

}  // namespace truss::server::lost_data
