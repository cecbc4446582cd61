#include <tuple>

#include "core.h"
#include "truss/raft/text.h"

/// Replaces a crashed leader before the election timeout.
///
/// A follower whose leader is reported down stops ignoring vote requests, and polls the other
/// voters with ordinary pre-vote requests, even if Config::pre_vote is off. It remains a follower
/// of that leader meanwhile. Voters that still hear the leader ignore the poll, so the term rises
/// only if a quorum has lost the leader.
///
/// All followers poll at about the same time. To prevent a split vote, a polling follower rejects
/// any other that ranks lower by log and ID. The follower that all others accept campaigns at once.
/// One that only a quorum accepts waits, and it waits longer for each rejection.
namespace truss::raft {
namespace {

/// The wait for the remaining voters, and the additional wait for each rejection.
constexpr std::uint64_t kPollTimeoutTicks = 2;

}  // namespace

void Core::report_down(NodeId peer) {
  auto* follower = std::get_if<Follower>(&role_);
  if (follower == nullptr || peer == kNoNode || follower->leader != peer || follower->poll) return;
  if (config_.read_mode == ReadMode::kLease) return;
  leader_down_ = true;
  follower->poll.emplace().votes.record(id(), true);
  for (NodeId voter : all_voters(tracker_.config())) ask_in_crash_poll(voter);
}

/// Returns the poll in progress, or null if there is none or this node may not campaign.
CrashPoll* Core::crash_poll() {
  auto* follower = std::get_if<Follower>(&role_);
  if (follower == nullptr || !follower->poll) return nullptr;
  // bar_to_campaign() returns kHasLeader if nothing prevents this node from campaigning.
  return bar_to_campaign() == NoLeaderReason::kHasLeader ? &*follower->poll : nullptr;
}

/// Repeats the requests, because a voter ignores them until it has lost the leader too.
void Core::tick_crash_poll() {
  CrashPoll* poll = crash_poll();
  if (poll == nullptr) return;
  ++poll->ticks;
  for (NodeId voter : all_voters(tracker_.config())) ask_in_crash_poll(voter);
  decide_crash_poll();
}

void Core::ask_in_crash_poll(NodeId voter) {
  const CrashPoll* poll = crash_poll();
  if (poll == nullptr || voter == leader() || poll->votes.find(voter) != nullptr) return;
  campaign_ = Campaign::kPreVote;
  request_vote(voter);
}

bool Core::outranks_in_crash_poll(const Message& request) {
  if (crash_poll() == nullptr) return false;
  const EntryId last = log_.last();
  return std::tuple(last.term, last.index, id()) >
         std::tuple(request.log_term, request.index, request.from);
}

void Core::on_crash_poll_answer(const Message& m) {
  CrashPoll* poll = crash_poll();
  // A grant carries the term that was asked for. One for the current term is from an earlier poll.
  if (poll == nullptr || (!m.reject && m.term != term_ + 1)) return;
  poll->votes.record(m.from, !m.reject);
  decide_crash_poll();
}

void Core::decide_crash_poll() {
  const CrashPoll& poll = *crash_poll();
  if (tracker_.result(poll.votes) != VoteResult::kWon) return;
  bool unanimous = true;
  std::uint64_t patience = kPollTimeoutTicks;
  for (NodeId voter : all_voters(tracker_.config())) {
    const bool* granted = poll.votes.find(voter);
    if (voter == leader() || (granted != nullptr && *granted)) continue;
    unanimous = false;
    if (granted != nullptr) patience += kPollTimeoutTicks;
  }
  if (!unanimous && poll.ticks < patience) return;
  logger_.info("a quorum has lost its connections to the leader",
               {{"raft-id", node_text(id())}, {"leader", node_text(leader())}});
  campaign_if_allowed(Campaign::kVote);
}

}  // namespace truss::raft
