#include "consensus/lost_data_guard.h"

#include <algorithm>
#include <utility>

#include "consensus/raft_loop.h"
#include "members/mark_file.h"
#include "members/peer_poll.h"
#include "truss/server/lost_data.h"

namespace truss::server {
namespace {

constexpr std::size_t kMaxHeldMessages = 64;

bool comes_from_leader(const raft::Message& message) {
  using enum raft::MessageType;
  return message.type == kApp || message.type == kHeartbeat || message.type == kSnap;
}

/// Whether a candidate's log extends beyond the bootstrap entries, which all have term 1.
bool asks_vote_with_history(const raft::Message& message) {
  using enum raft::MessageType;
  return (message.type == kVote || message.type == kPreVote) && message.log_term > raft::Term{1};
}

}  // namespace

LostDataGuard::LostDataGuard(const ThisMember& member, RaftLoop& loop, Log log, Step step)
    : member_(member), loop_(loop), log_(log), step_(std::move(step)) {
  const bool can_ask = &member.env.queries != &NullPeerQueries::instance();
  if (!can_ask) log_ = Log::kTrusted;
}

bool LostDataGuard::examine(raft::Message& message) {
  const bool follows = comes_from_leader(message);
  if (member_.status.is_leader || (follows && log_ == Log::kBootstrappedEarlier)) {
    log_ = Log::kTrusted;
    return false;
  }
  if (!follows && !asks_vote_with_history(message)) return false;
  if (held_.empty()) ask(message.from);
  if (held_.size() < kMaxHeldMessages) held_.push_back(std::move(message));
  return true;
}

/// Returns the members to ask: the sender or, if it joined later, the other initial members.
std::vector<Member> LostDataGuard::members_to_ask(raft::NodeId sender) const {
  for (const Member& other : member_.other_members()) {
    if (other.id == sender) return {other};
  }
  std::vector<Member> out;
  for (const auto& [name, urls] : member_.config.initial_cluster) {
    if (name != member_.config.name) out.push_back({.id = raft::kNoNode, .peer_urls = urls});
  }
  return out;
}

void LostDataGuard::ask(raft::NodeId sender) {
  using Poll = PeerPoll<PeerMembers>;
  Poll::begin(
      members_to_ask(sender),
      [this](const std::string& url, Poll::Answer answer) {
        member_.env.queries.members(url, member_.poll_timeout(), std::move(answer));
      },
      [this](std::vector<Result<PeerMembers>> answers) {
        loop_.run([this, all = std::move(answers)] { check_responses(all); });
      });
}

/// If no member responds, this member follows a leader, which was elected without its vote, but
/// does not vote. The candidate will ask again.
void LostDataGuard::check_responses(const std::vector<Result<PeerMembers>>& answers) {
  std::vector<raft::Message> held = std::exchange(held_, {});
  if (member_.stopping || log_ == Log::kTrusted || member_.status.is_leader) return;
  bool heard = false;
  for (const auto& answer : answers) {
    if (!answer || answer->cluster != member_.cluster) continue;
    heard = true;
    for (const Member& listed : answer->members) {
      if (listed.id == member_.id && has_run(listed)) return on_data_lost();
    }
  }
  if (!heard) std::erase_if(held, asks_vote_with_history);
  if (!held.empty()) log_ = Log::kTrusted;
  for (raft::Message& message : held) step_(std::move(message));
}

void LostDataGuard::on_data_lost() {
  if (log_ == Log::kBootstrappedEarlier) return report();
  // If the marker cannot be written, the member still does not vote after its next start.
  (void)make_mark(member_.env.files, lost_data_mark(member_.config));
  member_.env.process.fatal(lost_data_advice(member_.config, member_.id));
}

void LostDataGuard::report() {
  if (std::exchange(reported_, true)) return;
  member_.logger().error("this member has lost data",
                         {{"error", lost_data_advice(member_.config, member_.id)}});
}

}  // namespace truss::server
