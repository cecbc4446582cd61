#include "truss/raft/status.h"

#include <string>

#include "node.h"

namespace truss::raft {

std::string_view reason(Refusal refusal) {
  switch (refusal) {
    case Refusal::kNoLeader:
      return "no leader is known";
    case Refusal::kNotMember:
      return "this leader has been removed from the cluster configuration";
    case Refusal::kTransferring:
      return "leadership is being transferred";
    case Refusal::kUncommittedTooBig:
      return "the uncommitted proposals exceed the size limit";
    case Refusal::kForwardingOff:
      return "this node is not the leader, and proposal forwarding is disabled";
    case Refusal::kLocalMessage:
      return "another node sent a message type that is only valid locally";
    case Refusal::kUnknownPeer:
      return "a response came from a node that is not in the configuration";
    case Refusal::kWrongRecipient:
      return "the message is addressed to another node";
    case Refusal::kWrongSender:
      return "the message has no sender, or claims to come from this node";
    case Refusal::kMalformed:
      return "the message is malformed or violates the raft protocol";
    case Refusal::kLogTooShort:
      return "this node's log has lost entries that it acknowledged to the leader; replace the "
             "member's data, and do not let it vote";
    case Refusal::kTooManyReads:
      return "too many reads are waiting for a quorum";
  }
  return "unknown";
}

Error to_error(Refusal refusal) {
  switch (refusal) {
    case Refusal::kUncommittedTooBig:
    case Refusal::kTooManyReads:
      return {Code::kResourceExhausted, "raft: " + std::string(reason(refusal))};
    case Refusal::kNoLeader:
    case Refusal::kNotMember:
    case Refusal::kTransferring:
    case Refusal::kForwardingOff:
      return {Code::kUnavailable, "raft: proposal dropped: " + std::string(reason(refusal))};
    default:
      return {Code::kInvalidArgument, "raft: " + std::string(reason(refusal))};
  }
}

std::string_view reason(NoLeaderReason why) {
  switch (why) {
    case NoLeaderReason::kHasLeader:
      return "there is a leader";
    case NoLeaderReason::kNotMember:
      return "this node is not in the configuration and is waiting to hear from a leader";
    case NoLeaderReason::kLearner:
      return "this node is a learner and is waiting to hear from a leader";
    case NoLeaderReason::kStoringSnapshot:
      return "a received snapshot is being stored";
    case NoLeaderReason::kConfChangeUnapplied:
      return "a committed membership change has not been applied yet";
    case NoLeaderReason::kHeldBack:
      return "this node is currently not allowed to start an election";
    case NoLeaderReason::kLogTooShort:
      return "this node's log has lost entries that it had acknowledged";
    case NoLeaderReason::kWaitingForTimeout:
      return "this node is waiting for the election timeout to expire";
    case NoLeaderReason::kCollectingPreVotes:
      return "this node requested pre-votes, and a majority has not responded yet";
    case NoLeaderReason::kCollectingVotes:
      return "this node requested votes, and a majority has not responded yet";
  }
  return "unknown";
}

std::string_view reason(StepDownReason why) {
  switch (why) {
    case StepDownReason::kNever:
      return "this node has not stepped down";
    case StepDownReason::kHigherTerm:
      return "this node received a message with a higher term";
    case StepDownReason::kNoQuorum:
      return "this node did not hear from a majority within the election timeout";
    case StepDownReason::kRemoved:
      return "this node is no longer a voter";
    case StepDownReason::kAsked:
      return "this node was asked to step down";
  }
  return "unknown";
}

std::string_view reason(ConfChangeObstacle why) {
  switch (why) {
    case ConfChangeObstacle::kNone:
      return "nothing blocks a membership change";
    case ConfChangeObstacle::kNotLeader:
      return "this node is not the leader";
    case ConfChangeObstacle::kPending:
      return "an earlier membership change may not have been applied yet";
    case ConfChangeObstacle::kJoint:
      return "the cluster must leave its joint configuration first";
    case ConfChangeObstacle::kNotJoint:
      return "there is no joint configuration to leave";
  }
  return "unknown";
}

std::string_view reason(LagReason why) {
  switch (why) {
    case LagReason::kNone:
      return "the follower is up to date";
    case LagReason::kInactive:
      return "the follower has not responded since the last quorum check";
    case LagReason::kProbing:
      return "the leader is still searching for the last entry that matches the follower's log";
    case LagReason::kWindowFull:
      return "the limit on inflight append messages to the follower has been reached";
    case LagReason::kWaitingForSnapshot:
      return "a snapshot is being sent to the follower";
    case LagReason::kCatchingUp:
      return "entries are being sent to the follower";
  }
  return "unknown";
}

namespace {

NoLeaderReason why_no_leader(const Core& core) {
  if (core.leader() != kNoNode) return NoLeaderReason::kHasLeader;
  switch (core.role()) {
    case Role::kPreCandidate:
      return NoLeaderReason::kCollectingPreVotes;
    case Role::kCandidate:
      return NoLeaderReason::kCollectingVotes;
    default:
      break;
  }
  const NoLeaderReason bar = core.bar_to_campaign();
  return bar == NoLeaderReason::kHasLeader ? NoLeaderReason::kWaitingForTimeout : bar;
}

VoteCount count_votes(const Core& core) {
  VoteCount out;
  if (core.votes() == nullptr) return out;
  for (NodeId voter : all_voters(core.tracker().config())) {
    ++out.voters;
    if (const bool* granted = core.votes()->find(voter)) ++(*granted ? out.granted : out.refused);
  }
  return out;
}

LagReason why_lagging(const Progress& peer, Index last) {
  if (peer.match == last) return LagReason::kNone;
  if (!peer.recent_active) return LagReason::kInactive;
  switch (peer.state) {
    case ProgressState::kProbe:
      return LagReason::kProbing;
    case ProgressState::kSnapshot:
      return LagReason::kWaitingForSnapshot;
    case ProgressState::kReplicate:
      break;
  }
  return peer.window_full() ? LagReason::kWindowFull : LagReason::kCatchingUp;
}

}  // namespace

BasicStatus basic_status_of(const Core& core) {
  BasicStatus out;
  out.id = core.id();
  out.hard_state = core.hard_state();
  out.soft_state = core.soft_state();
  out.applied = core.log().applied();
  out.last_index = core.log().last_index();
  out.leader_transferee = core.transferee();
  out.no_leader = why_no_leader(core);
  out.stepped_down = core.stepped_down();
  out.votes = count_votes(core);
  return out;
}

Status status_of(const Core& core) {
  Status out{basic_status_of(core), core.tracker().config(), {}};
  if (core.role() != Role::kLeader) return out;
  for (const Progress& peer : core.tracker().peers()) {
    const Index last = core.log().last_index();
    out.peers.push_back({peer, why_lagging(peer, last), last - peer.match});
  }
  return out;
}

}  // namespace truss::raft
