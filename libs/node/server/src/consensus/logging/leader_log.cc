#include "consensus/logging/leader_log.h"

#include <string_view>
#include <utility>

#include "truss/common/log_text.h"

/// Logs leader changes with their causes, and outages, which are periods without a leader. `last_`
/// is the current or most recent leader with its term, `cause_` is why it was lost, and `transfer_`
/// is the leader and term that the latest leadership transfer aims at.
namespace truss::server {
namespace {

/// The context by which raft marks the vote requests of a leadership transfer.
constexpr std::string_view kTransferVoteContext = "CampaignTransfer";

}  // namespace

std::string LeaderLog::cause_text(Cause cause, const std::string& leader) {
  switch (cause) {
    case Cause::kTransfer:
      return leader + " handed its leadership to another member";
    case Cause::kRemoval:
      return leader + " was removed from the cluster";
    case Cause::kDisconnected:
      return "the connections to " + leader + " failed; its process has stopped or is unreachable";
    case Cause::kSilence:
      return leader + " sent no heartbeat for an election timeout";
    case Cause::kNoQuorum:
      return leader + " stepped down, because it could not reach a quorum";
    case Cause::kSteppedDown:
      return leader + " stepped down";
    case Cause::kUnknown:
      break;
  }
  return "a new term began in an election that this member took no part in";
}

/// Records whether the election that `message` belongs to was caused by a leadership transfer.
void LeaderLog::record_campaign(const raft::Message& message) {
  if (message.term.value() < status_.term) return;
  if (message.type == raft::MessageType::kTimeoutNow) {
    transfer_ = {member_.id, message.term + 1};
  } else if (message.context.view() == kTransferVoteContext) {
    transfer_ = {message.from, message.term};
  } else {
    election_term_ = message.term;
  }
}

void LeaderLog::on_status(const raft::BasicStatus& status, MonoTime now) {
  const Leadership current{status.soft_state.leader, status.hard_state.term};
  // A member that takes over in a transfer skips the pre-vote.
  if (status.soft_state.role == raft::Role::kPreCandidate) transfer_ = {};
  if (has_leader_ && current == last_) return;
  if (has_leader_) {
    cause_ = cause_of_loss(status);
    log_loss(status);
    if (current.leader == raft::kNoNode && !outage_)
      outage_ = Outage{now, cause_ == Cause::kNoQuorum};
  }
  if (current.leader != raft::kNoNode) {
    log_leader(current, now);
    last_ = current;
    end_outage(now);
  }
  has_leader_ = current.leader != raft::kNoNode;
}

LeaderLog::Cause LeaderLog::cause_of_loss(const raft::BasicStatus& status) const {
  const raft::Term term = status.hard_state.term;
  if (transfer_.term == term && term > last_.term) {
    // A leader that loses its quorum also asks a follower to take over.
    return reaches_quorum() ? Cause::kTransfer : Cause::kNoQuorum;
  }
  if (member_.membership.is_removed(last_.leader)) return Cause::kRemoval;
  if (last_.leader == member_.id) {
    if (status.stepped_down == raft::StepDownReason::kNoQuorum) return Cause::kNoQuorum;
    const bool replaced = status.stepped_down == raft::StepDownReason::kHigherTerm;
    return replaced ? Cause::kUnknown : Cause::kSteppedDown;
  }
  if (!is_connected(last_.leader)) return Cause::kDisconnected;
  // A follower accepts a vote request only after an election timeout without its leader.
  const bool timed_out = status.soft_state.role != raft::Role::kFollower || election_term_ == term;
  return timed_out ? Cause::kSilence : Cause::kUnknown;
}

void LeaderLog::log_loss(const raft::BasicStatus& status) {
  const raft::Term term = status.hard_state.term;
  const bool replaced = status.soft_state.leader != raft::kNoNode;
  const std::string leader = id_text(last_.leader);
  const std::string as_etcd = etcd_message("lost leader " + leader, term);
  Logger& logger = member_.logger();
  if (last_.leader == member_.id) {
    const std::string reason = cause_ == Cause::kTransfer
                                   ? cause_text(cause_, "this member")
                                   : std::string(raft::reason(status.stepped_down));
    logger.info("this member is no longer the leader",
                {{"reason", reason},
                 {"term", term.value()},
                 {"local-member-id", leader},
                 {"etcd-message", replaced ? std::string_view() : std::string_view(as_etcd)}});
  } else if (!replaced) {
    const bool planned = cause_ == Cause::kTransfer || cause_ == Cause::kRemoval;
    logger.log(planned ? LogLevel::kInfo : LogLevel::kWarn, "lost leader",
               {{"leader", leader},
                {"leader-term", last_.term.value()},
                {"reason", cause_text(cause_, "the leader")},
                {"local-member-id", id_text(member_.id)},
                {"etcd-message", as_etcd}});
  }
}

void LeaderLog::log_leader(const Leadership& elected, MonoTime now) {
  const std::string leader = id_text(elected.leader);
  const std::string previous = id_text(last_.leader);
  const std::string self = id_text(member_.id);
  const std::string as_etcd = etcd_message(has_leader_ && leader != previous
                                               ? "changed leader from " + previous + " to " + leader
                                               : "elected leader " + leader,
                                           elected.term);
  const std::string outage = duration_text(
      std::chrono::round<std::chrono::milliseconds>(outage_ ? now - outage_->since : Duration{}));
  std::vector<LogField> fields = {{"leader", leader}, {"term", elected.term.value()}};
  std::string reason = "this is the first leader since this member started";
  if (last_.leader != raft::kNoNode) {
    // After a transfer that failed, the members elect a leader as they do after any other loss.
    const bool failed_transfer = cause_ == Cause::kTransfer && elected != transfer_;
    reason = failed_transfer ? "a leadership transfer did not finish"
                             : cause_text(cause_, "the previous leader");
    if (elected == last_) reason = "this member has heard from the same leader again";
    const bool planned = cause_ == Cause::kTransfer || cause_ == Cause::kRemoval;
    const bool unexplained = cause_ == Cause::kUnknown && last_.leader != member_.id;
    if (failed_transfer || (!planned && !unexplained)) ++status_.unplanned_leader_changes;
    fields.push_back({"previous-leader", previous});
    if (outage_) fields.push_back({"time-since-loss", outage});
  }
  fields.push_back({"reason", reason});
  fields.push_back({"local-member-id", self});
  fields.push_back({"etcd-message", as_etcd});
  Logger& logger = member_.logger();
  if (logger.enabled(LogLevel::kInfo)) {
    logger.write(LogLevel::kInfo, "elected leader", fields, LogCaller::here());
  }
  if (last_.leader == member_.id && cause_ == Cause::kTransfer && elected == transfer_) {
    logger.info("leadership transfer finished",
                {{"old-leader-member-id", self}, {"new-leader-member-id", leader}});
  }
}

/// Warns if this member has no leader, and the set of unreachable voters is the same as at the
/// previous check. The warning comes after one election timeout if a quorum was lost, and otherwise
/// after three. It is repeated when that set changes, and after kReminderInterval.
void LeaderLog::check(const raft::Status& status, MonoTime now) {
  on_status(status, now);  // The soft state does not change if the same leader wins a new term.
  std::vector<std::string> missing;
  for (const raft::NodeId voter : status.config.voters) {
    if (!is_connected(voter)) missing.push_back(id_text(voter));
  }
  const std::size_t voters = status.config.voters.size();
  const bool no_quorum = !missing.empty() && voters - missing.size() <= voters / 2;
  // A member that cannot campaign, such as a learner, never forgets its leader.
  if (has_leader_ && (!no_quorum || is_connected(last_.leader))) return end_outage(now);
  if (!outage_) outage_ = Outage{now};
  const bool lasted = std::exchange(outage_->missing, missing) == missing;
  const bool urgent = no_quorum && last_.leader != raft::kNoNode;
  const Duration since = now - outage_->since;
  if (!lasted || since < (urgent ? 1 : 3) * member_.config.election_timeout) return;
  if (outage_->logged == missing && now - outage_->logged_at < kReminderInterval) return;
  outage_->logged = missing;
  outage_->logged_at = now;
  if (no_quorum) outage_->lost_quorum = true;
  const std::string reason = no_quorum ? "this member has no quorum, because it cannot reach " +
                                             std::to_string(missing.size()) + " of the " +
                                             std::to_string(voters) + " voting members"
                                       : std::string(raft::reason(status.no_leader));
  const auto rounded = std::chrono::round<std::chrono::milliseconds>(since);
  member_.logger().warn("this member has no leader",
                        {{"reason", reason},
                         {"missing-member-ids", missing},
                         {"seconds", std::chrono::duration<double>(rounded).count()},
                         {"term", status.hard_state.term.value()},
                         {"voters", std::uint64_t{voters}},
                         {"votes", std::uint64_t{status.votes.granted}},
                         {"refusals", std::uint64_t{status.votes.refused}},
                         {"local-member-id", id_text(member_.id)}});
}

void LeaderLog::end_outage(MonoTime now) {
  const std::optional<Outage> outage = std::exchange(outage_, std::nullopt);
  if (!outage || !outage->lost_quorum) return;
  std::vector<std::string> missing;
  for (const auto members = member_.members(); const Member& other : *members) {
    const bool is_new_leader = !has_leader_ && other.id == last_.leader;  // It was just heard.
    if (!other.is_learner && !is_new_leader && !is_connected(other.id))
      missing.push_back(id_text(other.id));
  }
  const auto duration = std::chrono::round<std::chrono::milliseconds>(now - outage->since);
  member_.logger().info("this member has a quorum again",
                        {{"duration", duration_text(duration)},
                         {"missing-member-ids", missing},
                         {"local-member-id", id_text(member_.id)}});
}

bool LeaderLog::is_connected(raft::NodeId id) const {
  return id == member_.id || member_.env.transport.active_since(id) != MonoTime{};
}

bool LeaderLog::reaches_quorum() const {
  int balance = 0;
  for (const auto members = member_.members(); const Member& other : *members) {
    if (!other.is_learner) balance += is_connected(other.id) ? 1 : -1;
  }
  return balance > 0;
}

std::string LeaderLog::etcd_message(const std::string& event, raft::Term term) const {
  return "raft.node: " + id_text(member_.id) + " " + event + " at term " +
         std::to_string(term.value());
}

}  // namespace truss::server
