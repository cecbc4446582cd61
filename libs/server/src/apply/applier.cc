#include "apply/apply_loop.h"
#include "truss/mvcc/txn.h"
#include "truss/server/errors.h"

namespace truss::server {

Result<> ApplyLoop::check_alarms(bool grows) const {
  if (p_.alarms.active(AlarmType::kCorrupt)) return tl::unexpected(errors::corrupt());
  if (grows && p_.alarms.active(AlarmType::kNoSpace)) return tl::unexpected(errors::no_space());
  return {};
}

/// An operation that no longer fitted was executed all the same (every member must do alike), but
/// its client hears of the shortage, and an alarm stops the next one.
ApplyLoop::Answer ApplyLoop::settle(Answer answer, bool fits) {
  if (!answer) {
    check_damage(answer.error());
    return answer;
  }
  if (fits) return answer;
  p_.listener.out_of_space();
  return tl::unexpected(errors::no_space());
}

ApplyLoop::Answer ApplyLoop::execute(const LogRequest& request) {
  return std::visit(
      [&](const auto& op) -> Answer {
        if constexpr (requires { execute(request.by, op); }) {
          return execute(request.by, op);
        } else if constexpr (requires { execute(op); }) {
          return execute(op);
        } else {
          return answer();
        }
      },
      request.op);
}

ApplyLoop::Answer ApplyLoop::execute(const auth::AuthInfo& by, const mvcc::PutRequest& request) {
  TRUSS_TRY(check_alarms(true));
  TRUSS_TRY(permissions_.check(by, request));
  const bool fits = p_.quota.available(mvcc::put_cost(request));
  return settle(mvcc::apply_put(p_.store, request).map([](mvcc::PutResult&& result) {
    const std::int64_t revision = result.revision;
    return ApplyResponse{revision, std::move(result)};
  }),
                fits);
}

ApplyLoop::Answer ApplyLoop::execute(const auth::AuthInfo& by,
                                     const mvcc::DeleteRangeRequest& request) {
  TRUSS_TRY(check_alarms(false));
  TRUSS_TRY(permissions_.check(by, request));
  return settle(
      mvcc::apply_delete_range(p_.store, request).map([](mvcc::DeleteRangeResult&& result) {
        const std::int64_t revision = result.revision;
        return ApplyResponse{revision, std::move(result)};
      }),
      true);
}

ApplyLoop::Answer ApplyLoop::execute(const auth::AuthInfo& by, const mvcc::TxnRequest& request) {
  const std::int64_t cost = Quota::cost(request, level_);
  TRUSS_TRY(check_alarms(cost > 0));
  const bool fits = p_.quota.available(cost);
  Answer done = run_txn(by, request);
  if (done || level_ >= CompatLevel::k37) return settle(std::move(done), fits);
  return Unexpected(write_all_the_same(by, request, std::move(done).error()));
}

ApplyLoop::Answer ApplyLoop::run_txn(const auth::AuthInfo& by, const mvcc::TxnRequest& request) {
  TRUSS_TRY(permissions_.check(by, request));
  auto result = mvcc::apply_txn(p_.store, request);
  if (!result) return settle(Unexpected(std::move(result).error()), true);
  const std::int64_t revision = result->revision;
  return ApplyResponse{revision, *std::move(result)};
}

/// Up to 3.6, members of etcd where no client waits drop a txn's top-level ranges before they judge
/// it. So they write what is refused for such a range alone, and they are the majority. Our own
/// API logs no such txn (KvService::write_txn). Returns what to tell a client that waits here.
Error ApplyLoop::write_all_the_same(const auth::AuthInfo& by, const mvcc::TxnRequest& request,
                                    Error refusal) {
  const std::int64_t before = p_.store.current_revision();
  const auto writes = mvcc::without_ranges(request);
  if (!writes || !run_txn(by, *writes) || p_.store.current_revision() == before) return refusal;
  logger_.warn(
      "applied a transaction without its refused range; an etcd that answered its client has not, "
      "and holds other data: compare `etcdctl endpoint hashkv --cluster`",
      {{"revision", before + 1}, {"refusal", refusal.message}});
  return {Code::kUnknown,
          "etcdserver: the transaction has written, but can't read: " + refusal.message};
}

ApplyLoop::Answer ApplyLoop::execute(const auth::AuthInfo& by, const DeepTxn& request) {
  const auto flat = mvcc::flatten_txn(p_.store, request.encoded);
  return flat ? execute(by, *flat) : settle(Unexpected(flat.error()), true);
}

ApplyLoop::Answer ApplyLoop::execute(const LeaseGrantRequest& request) {
  TRUSS_TRY(check_alarms(true));
  const bool fits = p_.quota.available(mvcc::kLeaseGrantCost);
  const auto ttl = p_.lessor.grant(lease::LeaseId{request.id}, request.ttl_seconds);
  if (!ttl) return settle(tl::unexpected(ttl.error()), fits);
  return settle(ApplyResponse{p_.store.current_revision(), LeaseGrantResult{request.id, *ttl}},
                fits);
}

ApplyLoop::Answer ApplyLoop::execute(const auth::AuthInfo& by, const LeaseRevokeRequest& request) {
  TRUSS_TRY(check_alarms(false));
  TRUSS_TRY(permissions_.check_lease(by, lease::LeaseId{request.id}));
  if (auto done = p_.lessor.revoke(lease::LeaseId{request.id}, p_.store); !done) {
    return settle(tl::unexpected(std::move(done).error()), true);
  }
  return answer();
}

/// From 3.6 on all members write down what is left, as soon as they have agreed on that version.
ApplyLoop::Answer ApplyLoop::execute(const LeaseCheckpointRequest& request) {
  const auto version = parse_version(membership_.version());
  const bool persist = version && *version >= Version{3, 6, 0};
  for (const lease::Checkpoint& checkpoint : request.checkpoints) {
    p_.lessor.checkpoint(checkpoint, persist);
  }
  return answer();
}

ApplyLoop::Answer ApplyLoop::execute(const AlarmRequest& request) {
  AlarmResult result;
  switch (request.action) {
    case AlarmAction::kGet:
      result.alarms = p_.alarms.list(request.alarm.alarm);
      break;
    case AlarmAction::kActivate:
      result.alarms = p_.alarms.activate(request.alarm);
      break;
    case AlarmAction::kDeactivate:
      result.alarms = p_.alarms.deactivate(request.alarm);
      break;
  }
  return ApplyResponse{p_.store.current_revision(), std::move(result)};
}

void ApplyLoop::compact(std::uint64_t id, const CompactionRequest& request) {
  if (const auto allowed = check_alarms(false); !allowed) {
    p_.waiters.answer(id, tl::unexpected(allowed.error()));
    return;
  }
  const auto tell = [&waiters = p_.waiters, &store = p_.store, id](const Result<>& done) {
    if (!done) return waiters.answer(id, tl::unexpected(done.error()));
    return waiters.answer(id, ApplyResponse{store.current_revision(), {}});
  };
  if (request.physical) {
    p_.waiters.keep(id);
    (void)p_.store.compact(request.revision, tell);
  } else {
    tell(p_.store.compact(request.revision));
  }
}

}  // namespace truss::server
