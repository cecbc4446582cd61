#include "consensus/lost_data/lost_commit_holders.h"

#include "consensus/lost_data/lost_data_peers.h"
#include "truss/recovery/lost_commit.h"

namespace truss::server {

void LostCommitHolders::record(raft::NodeId holder, raft::Index commit) {
  if (!holders_.try_emplace(holder).second) return;
  member_.status.lost_commit_holders = holders_.size();
  member_.logger().error(
      "the cluster has lost writes that a member had committed, or that member has the data of an "
      "earlier cluster; keep its data directory, and compare it with the cluster's data (see "
      "docs/guides/lost-writes.md)",
      {{"member-id", id_text(holder)}, {"member-commit-index", commit.value()}});
}

Result<std::string> LostCommitHolders::receive_report(ByteView body) {
  const auto proof = LostCommit::decode(body);
  if (!proof) return fail(Code::kInvalidArgument, "the report of lost writes is malformed");
  if (proof->member != member_.id && lists_member(member_, proof->member)) {
    record(proof->member, proof->commit);
    holders_[proof->member] = ++reports_;
  }
  return std::string();
}

/// An etcd member does not examine its leader, but it responds to an old append with its
/// commit index. A leader's log only grows, so a delayed response never exceeds it.
void LostCommitHolders::examine_acknowledgment(const raft::Message& ack) {
  if (ack.reject || !raft_.is_leader()) return;
  const raft::BasicStatus own = raft_.node->basic_status();
  if (ack.index > own.last_index && ack.term == own.hard_state.term && ack.to == member_.id &&
      own.soft_state.role == raft::Role::kLeader && lists_member(member_, ack.from)) {
    record(ack.from, ack.index);
  }
}

void LostCommitHolders::tick() {
  std::erase_if(holders_, [this](const auto& holder) {
    return holder.first != member_.id && !lists_member(member_, holder.first);
  });
  member_.status.lost_commit_holders = holders_.size();
  if (holders_.empty() || raft_.now() < next_poll_) return;
  next_poll_ = raft_.now() + member_.poll_timeout();
  for (const Member& peer : member_.other_members()) {
    const auto holder = holders_.find(peer.id);
    if (holder != holders_.end() && holder->second != 0) ask(peer, holder->second);
  }
}

/// A restore gives a member new data under its old ID. A raft message would not show that, because
/// it may be older than the report. The response counts only if no later report has arrived.
void LostCommitHolders::ask(const Member& holder, std::uint64_t report) {
  const commit_check::Request request{.from = member_.id,
                                      .index = member_.status.committed_index()};
  const auto on_body = [this, id = holder.id, report](const PeerBodies& bodies) {
    const auto response = commit_check::Response::decode(bodies.front().value_or(""));
    const auto found = holders_.find(id);
    if (found == holders_.end() || found->second != report) return;
    if (!response || !has_returned_(*response)) return;
    holders_.erase(found);
    member_.logger().info("the member that held lost writes now has the cluster's data",
                          {{"member-id", id_text(id)}});
  };
  call_peers(raft_, {holder}, {member_.cluster, kCommitCheckExtension, request.encode()}, on_body);
}

}  // namespace truss::server
