#include "serve/proposer.h"

#include <algorithm>

#include "truss/apply/log_request.h"
#include "truss/mvcc/txn.h"
#include "truss/server/errors.h"

/// A write passes through these functions, each of which may fail it:
/// 1. propose_large() claims quota for a large write, or waits if writes in flight may use it up.
/// 2. propose_now() checks the disk space and the quota, and encodes the entry.
/// 3. submit() checks the size, and waits for the client's fair share. Client 0 is the member
///    itself.
/// 4. hand_to_raft() registers the callback, and queues the proposal for the raft loop.
namespace truss::server {
namespace {

/// Whether a member at `level` rejects the operation while the NOSPACE alarm is active.
bool takes_space(Op op, ByteView body, CompatLevel level) {
  if (op != Op::kTxn) return op == Op::kPut || op == Op::kLeaseGrant;
  const auto txn = decode_txn_request(body);
  return txn && Quota::cost(*txn, level) > 0;
}

/// Returns a callback that keeps `claim` until `done` has run.
ApplyCallback holding(QuotaQueue::Claim claim, ApplyCallback done) {
  return [claim = std::move(claim), done = std::move(done)](Result<ApplyResponse> result) mutable {
    done(std::move(result));
    claim.reset();
  };
}

}  // namespace

void Proposer::propose(Op op, ByteView body, const auth::AuthInfo& by, ApplyCallback&& done,
                       const Requester& requester) {
  if (body.size() >= QuotaQueue::kMinBytes && (op == Op::kPut || op == Op::kTxn)) {
    return propose_large(op, body, by, std::move(done), requester);
  }
  propose_now(op, body, by, std::move(done), requester);
}

void Proposer::propose_large(Op op, ByteView body, const auth::AuthInfo& by, ApplyCallback&& done,
                             const Requester& requester) {
  if (QuotaQueue::Claim claim = quota_queue_->try_claim(body.size())) {
    return propose_now(op, body, by, holding(std::move(claim), std::move(done)), requester);
  }
  if (!takes_space(op, body, kDefaultLevel)) {
    return propose_now(op, body, by, std::move(done), requester);
  }
  auto start = [this, op, copy = SharedBytes::copy(body), by, requester,
                since = member_.clock().now(),
                done = std::move(done)](QuotaQueue::Claim claim) mutable {
    if (member_.clock().now() - since >= member_.config.request_timeout()) {
      return done(Unexpected(timeout_error(since)));
    }
    propose_now(op, copy.view(), by, holding(std::move(claim), std::move(done)), requester);
  };
  quota_queue_->wait(body.size(), std::move(start));
}

void Proposer::propose_now(Op op, ByteView body, const auth::AuthInfo& by, ApplyCallback&& done,
                           const Requester& requester) {
  if (member_.stopping) return done(Unexpected(errors::stopped()));
  // If the clients are about to move to members with space, ProposalAdmission decides instead.
  if (member_.status.disk_full && takes_space(op, body, kDefaultLevel) &&
      !(member_.config.turn_clients_away && member_.others_may_have_space())) {
    return done(Unexpected(errors::no_space()));
  }
  if (!has_space(op, body)) {
    if (!p_.quota.expects_shrinking()) return reject_over_quota(std::move(done));
    return reject_unless_outdated(op, body, by, std::move(done), requester);
  }
  const std::uint64_t id = member_.request_ids.next();
  SharedBytes data = encode_internal_request(op, body, id, by);
  if (p_.alarms.active(AlarmType::kNoSpace) && takes_space(op, body, member_.level)) {
    return submit_unless_alarmed(id, std::move(data), std::move(done), requester);
  }
  submit(id, std::move(data), std::move(done), true, requester);
}

/// Rejects a write before it is logged, because writes that fail only when applied would still fill
/// every member's log. The read shows whether the alarm was just cleared through another member. As
/// in etcd, other errors take precedence.
void Proposer::submit_unless_alarmed(std::uint64_t id, SharedBytes data, ApplyCallback&& done,
                                     const Requester& requester) {
  linearizable_read_notify([this, id, requester, data = std::move(data),
                            done = std::move(done)](const Result<>& current) mutable {
    if (!current) return done(Unexpected(current.error()));
    if (p_.alarms.active(AlarmType::kNoSpace) && !p_.alarms.active(AlarmType::kCorrupt) &&
        data.size() <= member_.config.max_request_bytes) {
      return done(Unexpected(errors::no_space()));
    }
    submit(id, std::move(data), std::move(done), true, requester);
  });
}

void Proposer::submit(std::uint64_t id, SharedBytes data, ApplyCallback&& done, bool limited,
                      const Requester& requester) {
  if (limited && data.size() > member_.config.max_request_bytes) {
    return done(Unexpected(errors::request_too_large()));
  }
  const MonoTime now = member_.clock().now();
  const std::size_t bytes = data.size();
  ProposalQueue::Proposal proposal{id, std::move(data), requester};
  if (requester.client == 0) return hand_to_raft(std::move(proposal), now, std::move(done));
  admission_.admit(requester, bytes,
                   [this, now, proposal = std::move(proposal),
                    done = std::move(done)](Result<WriteAdmission::Permit> admitted) mutable {
                     if (!admitted) return done(Unexpected(std::move(admitted).error()));
                     hand_to_raft(std::move(proposal), now,
                                  [permit = *std::move(admitted), respond = std::move(done)](
                                      Result<ApplyResponse> applied) mutable {
                                    permit.finish(applied.has_value());
                                    respond(std::move(applied));
                                  });
                   });
}

void Proposer::hand_to_raft(ProposalQueue::Proposal proposal, MonoTime since,
                            ApplyCallback&& done) {
  const std::uint64_t id = proposal.id;
  if (!p_.waiters.add(id, since, std::move(done), std::move(proposal.requester.origin))) return;
  if (!p_.raft.mailbox().propose(std::move(proposal))) {
    p_.waiters.answer(id, Unexpected(errors::too_many_requests()));
  }
}

void Proposer::propose(raft::ConfChange change, ApplyCallback&& done, const Requester& requester) {
  if (member_.stopping) return done(Unexpected(errors::stopped()));
  change.id = member_.request_ids.next();
  if (!p_.waiters.add(change.id, member_.clock().now(), std::move(done))) return;
  p_.raft.propose(std::move(change), requester);
}

/// Returns whether the request fits the quota. A put costs at most 256 bytes more than its
/// encoding, which is at least two bytes long. The cost is therefore at most 129 times the
/// request's size, so the request is decoded only near the quota.
bool Proposer::has_space(Op op, ByteView body) const {
  if (op != Op::kPut && op != Op::kTxn && op != Op::kLeaseGrant) return true;
  if (p_.quota.available(static_cast<std::int64_t>(body.size()) * 129 + 256)) return true;
  if (op == Op::kLeaseGrant) return p_.quota.available(mvcc::kLeaseGrantCost);
  if (op == Op::kPut) {
    const auto put = decode_put_request(body);
    return !put || p_.quota.available(mvcc::put_cost(*put));
  }
  const auto txn = decode_txn_request(body);
  return !txn || p_.quota.available(Quota::cost(*txn, member_.level));
}

/// A member that lags may not have applied the compaction that has ended the last alarm.
void Proposer::reject_unless_outdated(Op op, ByteView body, const auth::AuthInfo& by,
                                      ApplyCallback&& done, const Requester& requester) {
  linearizable_read_notify([this, op, copy = SharedBytes::copy(body), by, requester,
                            done = std::move(done)](const Result<>& current) mutable {
    if (!current) return done(Unexpected(current.error()));
    if (has_space(op, copy.view())) {
      return propose_now(op, copy.view(), by, std::move(done), requester);
    }
    // A file that is far too large for its data is no reason to stop the other members.
    const auto bytes = static_cast<std::int64_t>(copy.size());
    if (!p_.quota.file_fits(bytes - p_.quota.limit_bytes()) && p_.quota.data_may_fit(bytes)) {
      return done(Unexpected(errors::no_space()));
    }
    reject_over_quota(std::move(done));
  });
}

void Proposer::reject_over_quota(ApplyCallback&& done) {
  activate_no_space([done = std::move(done)]() mutable { done(Unexpected(errors::no_space())); });
}

/// A member that catches up passes through every full state that the cluster has since left.
void Proposer::raise_no_space(Task done) {
  if (!p_.quota.expects_shrinking()) return activate_no_space(std::move(done));
  if (p_.alarms.active(AlarmType::kNoSpace) || confirming_no_space_.exchange(true)) return done();
  linearizable_read_notify([this, done = std::move(done)](const Result<>& current) mutable {
    confirming_no_space_ = false;
    // The write may have added a little less than its cost.
    const bool is_full = current && !p_.quota.data_may_fit(p_.quota.limit_bytes() / 64);
    is_full ? activate_no_space(std::move(done)) : done();
  });
}

void Proposer::activate_no_space(Task done) {
  if (p_.alarms.active(AlarmType::kNoSpace) || raising_no_space_.exchange(true)) return done();
  member_.logger().warn(
      "message exceeded backend quota; raising alarm",
      {{"alarm", std::string_view("NOSPACE")}, {"quota-size-bytes", p_.quota.limit_bytes()}});
  const std::string body =
      encode_body(AlarmRequest{AlarmAction::kActivate, {member_.id, AlarmType::kNoSpace}});
  propose(Op::kAlarm, body, [this, done = std::move(done)](const Result<ApplyResponse>&) mutable {
    raising_no_space_ = false;
    done();
  });
}

void Proposer::raise_corrupt(raft::NodeId member) {
  const raft::NodeId blamed = member_.level < CompatLevel::k36 ? raft::kNoNode : member;
  const std::string body =
      encode_body(AlarmRequest{AlarmAction::kActivate, {blamed, AlarmType::kCorrupt}});
  propose(Op::kAlarm, body, [](const Result<ApplyResponse>&) {});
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
