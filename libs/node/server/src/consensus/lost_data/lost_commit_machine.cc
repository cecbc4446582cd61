#include "consensus/lost_data/lost_commit_machine.h"

#include <algorithm>
#include <utility>

namespace truss::server::lost_commit {
namespace {

using enum Action;
using enum Phase;
using commit_check::Origin;

/// After this many requests without a response, the member relies on the leader's messages alone.
constexpr int kAttempts = 3;
/// A leader without a quorum steps down within two election timeouts, so an invitation does not
/// keep it in office.
constexpr int kTimeoutsBetweenInvitations = 3;
constexpr int kTimeoutsToExpire = 10;

/// Computes one step: changes a copy of the state, and collects the actions.
struct Rules {
  State& s;
  const Observations& f;
  const raft::Message& m;  ///< the event's message, which is `f.message`
  std::vector<Action>& actions;

  /// Returns whether raft may process the event's message.
  bool handle(Event event) {
    // clang-format off
    switch (event) {
      case Event::kMessage: return admit();
      case Event::kTick: break;
      case Event::kResponse: s.asks_before_snapshot = false; conclude(); break;
      case Event::kNotLeading: s.asks_before_snapshot = true; act(kDropHeld); conclude(); break;
      case Event::kNoResponse: on_no_response(); break;
      case Event::kSameHistory: on_compared(false); break;
      case Event::kForked: on_compared(true); break;
      case Event::kProbeResponse: s.has_quorum = s.is_confirmed = true; break;
    }
    // clang-format on
    return false;
  }

  /// Runs after each event.
  void finish() {
    if (s.phase == kConflicting && has_present_quorum()) {
      s.phase = kOutvoted;
      s.attempts_left = kAttempts;
      s.next_attempt = f.now;
      // Only a restored or forced member can outlast the conflict now.
      if (f.origin != Origin::kChosen) act(kTurnClientsAway);
    }
    if (rejects_leader(s) && !is_outvoted(s) && !std::exchange(s.reported, true)) act(kReport);
    if (awaits_confirmation() && f.now >= s.next_probe) {
      s.next_probe = f.now + 2 * f.heartbeat_interval;
      act(kProbe);
    }
    if (s.attempts_left == 0 || s.asking || f.now < s.next_attempt || !f.can_ask) return;
    --s.attempts_left;
    s.asking = true;
    s.next_attempt = f.now + f.election_timeout;
    act(kAsk);
  }

  // --- The leader's messages -------------------------------------------------------------------

  bool admit() {
    s.last_heard = f.now;
    s.has_quorum |= commit_check::shows_quorum(m);
    if (s.phase == kGuardingRestore && s.has_quorum) s.phase = kFollowing;
    if (f.reveals_loss && s.is_established && s.phase < kConflicting &&
        !std::exchange(s.is_doubted, true)) {
      postpone_probe();
    }
    if (may_find_conflict() && !is_outdated(f)) {
      if (const auto found = commit_check::find_conflict(f.log, m)) {
        if (found->committed || f.knows_commit_term) reject(kConflicting, found->index);
        return false;
      }
    }
    if (rejects_leader(s) || awaits_confirmation()) return drop();
    if (f.reveals_loss && s.phase == kAsking) {
      act(kDefer);
      return false;
    }
    // Raft's response would depose this leader. If the check stops this member first, the leader's
    // side needs no election, in which its etcd members could lose data.
    if (is_outdated(f)) return s.phase != kAsking || f.now >= s.began + f.heartbeat_interval;
    if (m.type == raft::MessageType::kSnap) return admit_snapshot();
    if (m.type == raft::MessageType::kApp) return admit_append();
    // No timer releases messages, because their sender may have ended before it could respond.
    if (f.holds_messages) act(kRelease);
    return true;
  }

  /// A snapshot would replace the evidence, so it waits for the response and the comparison.
  bool admit_snapshot() {
    // The leader may have been unreachable when the check began.
    if (std::exchange(s.asks_before_snapshot, false) && s.phase != kComparing) {
      s.phase = kAsking;
      s.attempts_left = kAttempts;
    }
    if (s.phase != kFollowing) return hold();
    const raft::Index index = m.snapshot.metadata.index;
    if (!may_find_conflict() || index <= f.log.last.index || index == s.compared) return true;
    if (f.can_compare) {
      s.phase = kComparing;
      act(kCompare);
    }
    return hold();
  }

  /// An acknowledgment can give the leader its quorum, but waiting for every response would slow
  /// down failover. An append therefore waits only where its terms may hide another history.
  bool admit_append() {
    // Rejecting an append would make the leader send a held snapshot again.
    if (f.holds_messages) return hold();
    if (s.phase != kAsking) return true;
    if (s.only_restore && !s.has_quorum) return hold();
    // Two histories can use the same term, and then differ only in the checksum.
    const bool catches_up = s.checksum && m.index <= f.last_index && m.commit > f.last_index;
    if (catches_up && f.now < s.began + f.election_timeout) return hold();
    // A member usually meets a leader of another history right after its start.
    return !s.is_first || f.now >= s.began + f.heartbeat_interval || hold();
  }

  /// While a rejected leader keeps sending, the member keeps looking for proof of its quorum. etcd
  /// shows that only in appends and snapshots, and sends none to a silent follower.
  bool drop() {
    if (m.type == raft::MessageType::kSnap) act(kReject);
    if (s.phase != kConflicting && s.phase != kGuardingRestore) return false;
    s.attempts_left = kAttempts;
    if (f.now >= s.next_invitation) {
      postpone_invitation();
      act(kInvite);
    }
    return false;
  }

  // --- Responses and comparisons ---------------------------------------------------------------

  void on_no_response() {
    s.asking = false;
    if (s.attempts_left > 0) return;
    if (s.phase == kAsking) s.phase = kFollowing;
    if (s.phase == kOutvoted) judge_conflict();
  }

  void conclude() {
    s.asking = false;
    s.attempts_left = 0;
    s.has_quorum |= commit_check::shows_quorum(f.response);
    if (const auto found = conflict_in_response()) reject(kConflicting, found->index);
    if (s.phase == kConflicting || s.phase == kOutvoted) return judge_conflict();
    if (s.phase == kGuardingRestore && s.has_quorum) s.phase = kFollowing;
    if (s.phase != kAsking) return;
    if (s.only_restore && f.response.origin == Origin::kBootstrapped && !s.has_quorum) {
      return reject(kGuardingRestore, {});
    }
    s.phase = kFollowing;
    act(kRelease);
  }

  std::optional<commit_check::Conflict> conflict_in_response() const {
    if (!may_find_conflict() || s.entry.term <= kBootstrapTerm) return std::nullopt;
    const auto found = commit_check::find_conflict(s.entry, s.checksum, f.response);
    if (found && (found->committed || s.must_have_entry)) return found;
    return commit_check::find_conflict(f.log, f.response.commit);
  }

  void on_compared(bool forked) {
    if (s.phase != kComparing) return;
    if (forked && f.log.last.index < f.snapshot) return reject(kConflicting, f.log.last.index);
    s.phase = kFollowing;
    s.compared = f.snapshot;
    act(kRelease);
  }

  // --- Conflicts -------------------------------------------------------------------------------

  void reject(Phase phase, raft::Index conflict) {
    s.phase = phase;
    s.conflict = conflict;
    postpone_probe();
    postpone_invitation();
    act(kReject);
  }

  void judge_conflict() {
    using commit_check::Cause;
    const bool is_vouched_for = f.response.leads || f.response.leader == s.with.leader;
    // A newly restored member may meet a former peer that cannot state its origin, such as etcd.
    // The former peers of a forced member are removed, so LostDataGuard drops their messages.
    const bool may_be_former = f.restored && !is_vouched_for && f.response.origin == Origin::kOther;
    const bool is_current =
        (f.leader_is_member || is_vouched_for) && !may_be_former && !f.leader_is_removed;
    const Cause cause = commit_check::cause_of_conflict(f.origin, f.response.origin, is_current);
    if (cause == Cause::kFormerCluster) {
      s.phase = kFormerCluster;
    } else if (s.phase == kOutvoted || has_present_quorum()) {
      s.phase = kStopped;
      act(cause == Cause::kNotRestored ? kExitNotRestored : kStop);
    }
  }

  // --- Helpers ---------------------------------------------------------------------------------

  void act(Action action) { actions.push_back(action); }
  bool hold() {
    act(kHold);
    return false;
  }
  void postpone_invitation() {
    s.next_invitation = f.now + kTimeoutsBetweenInvitations * f.election_timeout;
  }
  /// The other members acknowledge the leader's heartbeats until they have finished their checks.
  void postpone_probe() { s.next_probe = f.now + f.election_timeout / 2; }
  bool has_present_quorum() const { return s.has_quorum && (s.is_confirmed || !f.can_probe); }
  bool awaits_confirmation() const {
    const bool matters =
        s.phase == kConflicting ? s.has_quorum : s.phase < kConflicting && s.is_doubted;
    return matters && f.can_probe && !s.is_confirmed;
  }
  /// A member that has committed only a bootstrap or a restore has no write to lose.
  bool may_find_conflict() const {
    return s.phase < kConflicting && f.log.last.term > kBootstrapTerm;
  }
};

}  // namespace

State start(State state) {
  const bool asks = state.entry.term > kBootstrapTerm || state.only_restore;
  state.phase = asks ? kAsking : kFollowing;
  state.attempts_left = asks ? kAttempts : 0;
  state.asks_before_snapshot = asks;
  return state;
}

Step step(const State& state, Event event, const Observations& facts) {
  Step out{state};
  if (state.phase == kStopped) return out;
  Rules rules{out.state, facts, facts.message, out.actions};
  out.admit = rules.handle(event);
  rules.finish();
  return out;
}

bool is_outdated(const Observations& facts) {
  return facts.message.term < std::max(facts.term, facts.log.last.term);
}

/// The rejected log has the later term, so it would win every election that it enters first.
bool rejects_candidate(const State& state, const Observations& facts) {
  const raft::Message& request = facts.message;
  if (!rejects_leader(state)) return false;
  if (request.from == state.with.leader) return request.log_term <= state.with.term;
  return request.log_term == state.with.term && state.with.term > facts.log.last.term;
}

bool has_expired(const State& state, const Observations& facts) {
  return !is_outvoted(state) &&
         facts.now >= state.last_heard + kTimeoutsToExpire * facts.election_timeout;
}

}  // namespace truss::server::lost_commit
