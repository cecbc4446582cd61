#include "serve/proposer.h"

#include <algorithm>

#include "consensus/proposals/deleted_wal.h"
#include "truss/apply/log_request.h"
#include "truss/server/errors.h"

namespace truss::server {

Proposer::Proposer(Dependencies dependencies)
    : p_(dependencies),
      member_(dependencies.member),
      admission_(member_, p_.timers),
      space_({.member = member_,
              .alarms = p_.alarms,
              .quota = p_.quota,
              .kv = *this,
              .timeout_error = [this](MonoTime since) { return timeout_error(since); },
              .resume = [this](WriteRequest& write) { encode_entry(write); },
              .resume_encoded = [this](WriteRequest& write) { await_turn(write); }}) {}

// --- The stages of a write, in order ---------------------------------------------------------

void Proposer::propose(Op op, ByteView body, const auth::AuthInfo& by, ApplyCallback&& done,
                       const Requester& requester) {
  WriteRequest write{op, body, by, requester, std::move(done)};
  if (space_.admit(write)) encode_entry(write);
}

void Proposer::encode_entry(WriteRequest& write) {
  write.id = member_.request_ids.next();
  write.entry = encode_internal_request(write.op, write.body, write.id, write.by);
  if (space_.admit_under_alarm(write)) await_turn(write);
}

void Proposer::await_turn(WriteRequest& write) {
  const std::size_t bytes = write.entry.size();
  if (bytes > member_.config.max_request_bytes) return write.reject(errors::request_too_large());
  const MonoTime now = member_.clock().now();
  LocalProposal proposal{write.id, std::move(write.entry), write.requester};
  // Client 0 is the member itself.
  if (write.requester.client == 0)
    return hand_to_raft(std::move(proposal), now, std::move(write.done));
  auto start = [this, now, proposal = std::move(proposal),
                done = std::move(write.done)](Result<WriteAdmission::Permit> admitted) mutable {
    if (!admitted) return done(Unexpected(std::move(admitted).error()));
    hand_to_raft(std::move(proposal), now,
                 [permit = *std::move(admitted),
                  respond = std::move(done)](Result<ApplyResponse> applied) mutable {
                   permit.finish(applied.has_value());
                   respond(std::move(applied));
                 });
  };
  admission_.admit(write.requester, bytes, std::move(start));
}

void Proposer::hand_to_raft(LocalProposal&& proposal, MonoTime since, ApplyCallback&& done) {
  if (member_.status.wal_deleted && is_write(proposal.data.view()))
    return done(Unexpected(errors::wal_deleted()));
  const std::uint64_t id = proposal.id;
  if (!p_.waiters.add(id, since, std::move(done), std::move(proposal.requester.origin))) return;
  if (!p_.raft.mailbox().propose(std::move(proposal))) {
    p_.waiters.answer(id, Unexpected(errors::too_many_requests()));
  }
}

// --- Other requests --------------------------------------------------------------------------

void Proposer::submit(std::uint64_t id, SharedBytes data, ApplyCallback&& done, bool limited) {
  if (limited && data.size() > member_.config.max_request_bytes) {
    return done(Unexpected(errors::request_too_large()));
  }
  hand_to_raft({id, std::move(data)}, member_.clock().now(), std::move(done));
}

void Proposer::propose(raft::ConfChange change, ApplyCallback&& done, const Requester& requester) {
  if (member_.stopping) return done(Unexpected(errors::stopped()));
  if (member_.status.wal_deleted) return done(Unexpected(errors::wal_deleted()));
  change.id = member_.request_ids.next();
  if (!p_.waiters.add(change.id, member_.clock().now(), std::move(done))) return;
  p_.raft.propose(std::move(change), requester);
}

Error Proposer::timeout_error(MonoTime since) const {
  // As in etcd, a request made within two election timeouts before an election blames that
  // election.
  const MonoTime elected{Duration(member_.status.leader_elected_at.load())};
  const MonoTime lost = elected - 2 * member_.config.election_timeout;
  if (since > lost && since < elected) return errors::timeout_leader_fail();
  const raft::NodeId leader(member_.status.leader.load());
  if (leader == raft::kNoNode) return errors::timeout();
  return stayed_connected(leader, since) ? errors::timeout() : errors::timeout_connection_lost();
}

/// Whether this member has been connected to the leader since `since` or, as the leader, to a
/// quorum.
bool Proposer::stayed_connected(raft::NodeId leader, MonoTime since) const {
  const auto connected = [&](raft::NodeId id) {
    const MonoTime active = member_.env.transport.active_since(id);
    return id == member_.id || (active != MonoTime{} && active < since);
  };
  if (leader != member_.id) return connected(leader);
  const auto list = member_.members();
  const auto count =
      std::count_if(list->begin(), list->end(), [&](const Member& m) { return connected(m.id); });
  return static_cast<std::size_t>(count) >= list->size() / 2 + 1;
}

void Proposer::linearizable_read_notify(DoneCallback done) {
  if (member_.stopping) return done(Unexpected(errors::stopped()));
  if (member_.status.alone) return done({});
  p_.raft.mailbox().read(std::move(done));
}

}  // namespace truss::server
