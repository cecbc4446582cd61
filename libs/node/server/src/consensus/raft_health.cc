#include "consensus/raft_loop.h"

/// How the raft loop feeds the detection of faults, and acts on them.
namespace truss::server {

void RaftLoop::check_health(MonoTime now) {
  leader_silent_for_ = soft_.role == raft::Role::kLeader ? 0 : leader_silent_for_ + 1;
  const bool hears_leader = std::cmp_less_equal(leader_silent_for_, election_ticks_ / 2);
  faults_.tick({now - next_tick_, unsynced_, cluster_commit_, hears_leader,
                retention_.sends().is_sending()});
  links_.tick(*node_, faults_);
  handover_.tick(*node_, links_.is_broken(), leader_silent_for_);
  restrict_campaigns();
  if (!status_.disk_full) throttle_.note_space();
  status_.raft_queued_bytes = queued_bytes();
}

/// A candidate must sync its own vote, so a member whose WAL hangs could never win.
void RaftLoop::restrict_campaigns() {
  const bool unfit = (faults_.wal_is_hung() && !sole_voter()) || handover_.holds_back();
  node_->allow_campaigns(lost_data_.may().campaign && !unfit);
}

/// A heartbeat's commit index never exceeds what this member has acknowledged. Only appends and
/// read indexes show how far the cluster is ahead.
void RaftLoop::observe(const raft::Message& message) {
  using enum raft::MessageType;
  if (message.type == kHeartbeatResp) return links_.on_response(message);
  if (message.type == kTimeoutNow || message.type == kVote || message.type == kPreVote) {
    handover_.on_election_message(*node_, message);
    return restrict_campaigns();
  }
  if (message.type == kHeartbeat) note_leader_heartbeat(message);
  if (message.from != soft_.leader) return;
  if (message.type == kApp || message.type == kHeartbeat) leader_silent_for_ = 0;
  if (message.type == kApp) cluster_commit_ = message.commit;
  if (message.type == kReadIndexResp) cluster_commit_ = message.index;
}

void RaftLoop::restrict_early_apply() {
  node_->allow_early_apply(lost_data_.may().apply_early && !unsynced_.over_limit());
}

/// Whether the entries that wait for the WAL or for the apply loop have reached their memory limit.
/// Both queues drain without further messages, so a member that takes no more cannot deadlock.
bool RaftLoop::is_backlogged() const {
  const bool awaits_apply = status_.committed_index() > applied_;
  return unsynced_.over_limit() ||
         (awaits_apply && queued_bytes() > member_.config.max_backlog_bytes());
}

/// Returns false if the leader's append is dropped, which raft treats like a lost message.
bool RaftLoop::admit_append(raft::Message& message) {
  if (is_backlogged()) return false;
  if (space_gate_.admit_message(message, soft_.leader)) return true;
  throttle_.note_refused();
  return false;
}

/// Returns false if the response must not be sent now.
bool RaftLoop::throttle(raft::Message& heartbeat_response) {
  using enum AppendThrottle::Response;
  if (heartbeat_response.term != marked_term_) {
    hold_response(std::move(heartbeat_response));
    return false;
  }
  const auto syncing = unsynced_.empty() ? std::nullopt : std::optional(unsynced_.finished());
  heartbeat_response.reject = throttle_.respond(clock_.now(), is_blocked(), syncing) != kInvite;
  return true;
}

/// An etcd leader ignores `reject`, and repeats its unacknowledged entries for every response. As
/// in etcd, a response to it therefore waits for the sync that is under way, and a member that
/// would not store the entries stays silent. The leader needs a quorum for one and the same
/// heartbeat, so heartbeats share one response only after a stall or on a full disk.
void RaftLoop::hold_response(raft::Message response) {
  leader_silent_for_ = 0;
  if (resuming_ || throttle_.lacks_space() || held_responses_.size() == kMaxQueuedMessages)
    held_responses_.clear();
  if (!is_blocked()) held_responses_.push_back(std::move(response));
}

/// An etcd leader takes a response as a promise not to elect another member for an election
/// timeout, and renews leases on that basis. If the election timer has advanced since the leader's
/// last message, the responses therefore wait for its next one.
void RaftLoop::release_held_responses() {
  if (held_responses_.empty() || resuming_ || !election_timer_is_fresh_) return;
  responses_due_ = false;
  std::vector<raft::Message> responses = std::exchange(held_responses_, {});
  if (throttle_.respond(clock_.now(), is_blocked()) == AppendThrottle::Response::kDecline) return;
  const raft::Term term = node_->basic_status().hard_state.term;
  std::erase_if(responses, [term](const raft::Message& m) { return m.term != term; });
  send(std::move(responses));
}

}  // namespace truss::server
