#include "serve/space_gate.h"

#include "truss/apply/log_request.h"
#include "truss/mvcc/txn.h"
#include "truss/server/errors.h"

namespace truss::server {
namespace {

/// Whether a member at `level` rejects the write while the NOSPACE alarm is active.
bool takes_space(const WriteRequest& write, CompatLevel level) {
  if (write.op != Op::kTxn) return write.op == Op::kPut || write.op == Op::kLeaseGrant;
  const auto txn = decode_txn_request(write.body);
  return txn && Quota::cost(*txn, level) > 0;
}

/// Keeps `claim` until the write's callback has run.
void attach_claim(WriteRequest& write, QuotaQueue::Claim claim) {
  write.done = [claim = std::move(claim),
                done = std::move(write.done)](Result<ApplyResponse> result) mutable {
    done(std::move(result));
    claim.reset();
  };
}

}  // namespace

/// A large write waits if the writes in flight may use up the quota.
bool SpaceGate::claim_quota(WriteRequest& write) {
  const std::size_t bytes = write.body.size();
  if (bytes < QuotaQueue::kMinBytes || (write.op != Op::kPut && write.op != Op::kTxn)) return true;
  if (QuotaQueue::Claim claim = quota_queue_->try_claim(bytes)) {
    attach_claim(write, std::move(claim));
    return true;
  }
  if (!takes_space(write, kDefaultLevel)) return true;
  auto start = [this, waiting = WaitingWrite(std::move(write)),
                since = member_.clock().now()](QuotaQueue::Claim claim) mutable {
    WriteRequest resumed = waiting.resume();
    if (member_.clock().now() - since >= member_.config.request_timeout()) {
      return resumed.reject(p_.timeout_error(since));
    }
    attach_claim(resumed, std::move(claim));
    if (check_space(resumed)) p_.resume(resumed);
  };
  quota_queue_->wait(bytes, std::move(start));
  return false;
}

bool SpaceGate::check_space(WriteRequest& write) {
  if (member_.stopping) {
    write.reject(errors::stopped());
    return false;
  }
  // If the clients are about to move to members with space, ProposalAdmission decides instead.
  if (member_.status.disk_full && takes_space(write, kDefaultLevel) &&
      !(member_.config.turn_clients_away && member_.others_may_have_space())) {
    write.reject(errors::no_space());
    return false;
  }
  if (fits_quota(write)) return true;
  p_.quota.expects_shrinking() ? reject_unless_outdated(write) : reject_over_quota(write);
  return false;
}

/// A put costs at most 256 bytes more than its encoding, which is at least two bytes long. The cost
/// is therefore at most 129 times the request's size, so the request is decoded only near the
/// quota.
bool SpaceGate::fits_quota(const WriteRequest& write) const {
  const Op op = write.op;
  if (op != Op::kPut && op != Op::kTxn && op != Op::kLeaseGrant) return true;
  if (p_.quota.available(static_cast<std::int64_t>(write.body.size()) * 129 + 256)) return true;
  if (op == Op::kLeaseGrant) return p_.quota.available(mvcc::kLeaseGrantCost);
  if (op == Op::kPut) {
    const auto put = decode_put_request(write.body);
    return !put || p_.quota.available(mvcc::put_cost(*put));
  }
  const auto txn = decode_txn_request(write.body);
  return !txn || p_.quota.available(Quota::cost(*txn, member_.level));
}

/// A member that lags may not have applied the compaction that has ended the last alarm.
void SpaceGate::reject_unless_outdated(WriteRequest& write) {
  auto decide = [this, waiting = WaitingWrite(std::move(write))](const Result<>& current) mutable {
    WriteRequest resumed = waiting.resume();
    if (!current) return resumed.reject(current.error());
    if (fits_quota(resumed)) {
      if (check_space(resumed)) p_.resume(resumed);
      return;
    }
    // A file that is far too large for its data is no reason to stop the other members.
    const auto bytes = static_cast<std::int64_t>(resumed.body.size());
    if (!p_.quota.file_fits(bytes - p_.quota.limit_bytes()) && p_.quota.data_may_fit(bytes)) {
      return resumed.reject(errors::no_space());
    }
    reject_over_quota(resumed);
  };
  p_.kv.linearizable_read_notify(std::move(decide));
}

void SpaceGate::reject_over_quota(WriteRequest& write) {
  raise_alarm([done = std::move(write.done)]() mutable { done(Unexpected(errors::no_space())); });
}

/// Rejects a write before it is logged, because writes that fail only when applied would still fill
/// every member's log. The read shows whether the alarm was just cleared through another member. As
/// in etcd, other errors take precedence.
bool SpaceGate::admit_under_alarm(WriteRequest& write) {
  if (!p_.alarms.active(AlarmType::kNoSpace) || !takes_space(write, member_.level)) return true;
  auto decide = [this, waiting = WaitingWrite(std::move(write))](const Result<>& current) mutable {
    WriteRequest resumed = waiting.resume();
    if (!current) return resumed.reject(current.error());
    if (p_.alarms.active(AlarmType::kNoSpace) && !p_.alarms.active(AlarmType::kCorrupt) &&
        resumed.entry.size() <= member_.config.max_request_bytes) {
      return resumed.reject(errors::no_space());
    }
    p_.resume_encoded(resumed);
  };
  p_.kv.linearizable_read_notify(std::move(decide));
  return false;
}

/// A member that catches up passes through every full state that the cluster has since left.
void SpaceGate::on_quota_exceeded() {
  if (!p_.quota.expects_shrinking()) return raise_alarm([] {});
  if (p_.alarms.active(AlarmType::kNoSpace) || confirming_.exchange(true)) return;
  p_.kv.linearizable_read_notify([this](const Result<>& current) {
    confirming_ = false;
    // The write may have added a little less than its cost.
    if (current && !p_.quota.data_may_fit(p_.quota.limit_bytes() / 64)) raise_alarm([] {});
  });
}

void SpaceGate::raise_alarm(Task done) {
  if (p_.alarms.active(AlarmType::kNoSpace) || raising_.exchange(true)) return done();
  member_.logger().warn(
      "message exceeded backend quota; raising alarm",
      {{"alarm", std::string_view("NOSPACE")}, {"quota-size-bytes", p_.quota.limit_bytes()}});
  const std::string body =
      encode_body(AlarmRequest{AlarmAction::kActivate, {member_.id, AlarmType::kNoSpace}});
  p_.kv.propose(Op::kAlarm, body,
                [this, done = std::move(done)](const Result<ApplyResponse>&) mutable {
                  raising_ = false;
                  done();
                });
}

}  // namespace truss::server
