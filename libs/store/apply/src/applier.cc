#include "truss/apply/applier.h"

#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <optional>

#include "truss/apply/rejections.h"
#include "truss/common/debug_check.h"
#include "truss/mvcc/txn.h"

namespace truss::apply {
namespace {

std::string_view alarm_type_text(AlarmType type) {
  if (type == AlarmType::kNoSpace) return "NOSPACE";
  return type == AlarmType::kCorrupt ? "CORRUPT" : "UNKNOWN";
}

/// The `error` field repeats the text that rejected clients get, so that operators can find it.
void log_raised_alarm(Logger& logger, const AlarmRequest& request, std::int64_t quota_bytes) {
  const std::string_view type = alarm_type_text(request.alarm.alarm);
  const std::string from = id_text(request.alarm.member);
  if (request.alarm.alarm != AlarmType::kNoSpace) {
    return logger.warn("alarm raised", {{"alarm", type}, {"from", from}});
  }
  logger.warn("alarm raised", {{"alarm", type},
                               {"from", from},
                               {"quota-size-bytes", quota_bytes},
                               {"disk-full", request.disk_full},
                               {"error", rejections::no_space().message}});
}

template <class Part>
Applier::Answer answer_at(std::int64_t revision, Part part) {
  Applier::Answer answer;
  answer->revision = revision;
  answer->result.emplace<Part>(std::move(part));
  return answer;
}

template <class KvResult>
Applier::Answer as_answer(Result<KvResult>&& result) {
  if (!result) return Unexpected(std::move(result).error());
  const std::int64_t revision = result->revision;
  return answer_at(revision, *std::move(result));
}

/// Returns the key that a put writes or that a txn compares first. Kubernetes' txns write that key.
ByteView first_key(const LogRequest& request) {
  if (const auto* put = std::get_if<mvcc::PutRequest>(&request.op)) return put->key;
  const auto* txn = std::get_if<mvcc::TxnRequest>(&request.op);
  return txn != nullptr && !txn->compare.empty() ? txn->compare.front().key : ByteView();
}

/// The state before a request, against which the sanitizer builds check the request's effect.
struct EffectCheck {
  explicit EffectCheck(const Applier::Dependencies& state)
      : revision(state.store.current_revision()),
        corrupt(state.alarms.active(AlarmType::kCorrupt)),
        no_space(state.alarms.active(AlarmType::kNoSpace)) {}

  void verify(const LogRequest& request, const Applier::Answer& answer, std::int64_t now) const {
    const bool has_written = now != revision;
    TRUSS_DCHECK(!has_written || now == revision + 1, "a request has made several revisions");
    TRUSS_DCHECK(!has_written || !corrupt, "a request has written despite the CORRUPT alarm");
    TRUSS_DCHECK(!has_written || !answer || answer->revision == now,
                 "a response does not have the revision of its write");
    if (!std::holds_alternative<mvcc::PutRequest>(request.op)) return;
    TRUSS_DCHECK(!has_written || !no_space, "a put has written despite the NOSPACE alarm");
    const bool over_quota =
        !no_space && !answer && answer.error().message == rejections::no_space().message;
    TRUSS_DCHECK(has_written || !over_quota, "the quota has changed the effect of a put");
  }

  std::int64_t revision;
  bool corrupt;
  bool no_space;
};

}  // namespace

/// Prefetches the keys of the requests that will be applied next.
void Applier::expect(std::span<const Result<LogRequest>> requests) {
  absl::InlinedVector<ByteView, 16> keys;
  for (const Result<LogRequest>& request : requests) {
    if (const ByteView key = request ? first_key(*request) : ByteView(); !key.empty())
      keys.push_back(key);
  }
  p_.store.expect(keys);
}

/// Runs `change`, which may add `cost` bytes to the database, unless an alarm forbids it.
/// Database sizes differ between members, so a change that exceeds the quota is applied anyway. Its
/// client gets a no-space error, and the resulting alarm rejects the next change on all members.
template <class Change>
Applier::Answer Applier::guarded(std::int64_t cost, Change change) {
  if (p_.alarms.active(AlarmType::kCorrupt)) return Unexpected(rejections::corrupt());
  if (cost > 0 && p_.alarms.active(AlarmType::kNoSpace)) return Unexpected(rejections::no_space());
  const bool fits = p_.quota.available(cost);
  Answer answer = change();
  if (answer && !fits) return Unexpected(rejections::no_space());
  return answer;
}

Applier::Answer Applier::apply(const LogRequest& request, raft::Index index,
                               mvcc::ResponseReads* reads) {
  reads_ = reads;
  const auto check = kDebugChecks ? std::optional(EffectCheck(p_)) : std::nullopt;
  // Call the overload of execute() that fits the request. A request without one changes nothing
  // here.
  Answer answer = std::visit(
      [&]<class Request>(const Request& op) -> Answer {
        if constexpr (std::is_same_v<Request, auth::Request>) {
          return execute(request.by, op, index);
        } else if constexpr (requires { execute(request.by, op); }) {
          return execute(request.by, op);
        } else if constexpr (requires { execute(op); }) {
          return execute(op);
        } else {
          return bare_answer();
        }
      },
      request.op);
  if (check) check->verify(request, answer, p_.store.current_revision());
  return answer;
}

Applier::Answer Applier::execute(const auth::AuthInfo& by, const mvcc::PutRequest& request) {
  return guarded(mvcc::put_cost(request), [&]() -> Answer {
    TRUSS_TRY(permissions_.check(by, request));
    return as_answer(mvcc::apply_put(p_.store, request, reads_));
  });
}

Applier::Answer Applier::execute(const auth::AuthInfo& by,
                                 const mvcc::DeleteRangeRequest& request) {
  return guarded(0, [&]() -> Answer {
    TRUSS_TRY(permissions_.check(by, request));
    return as_answer(mvcc::apply_delete_range(p_.store, request, reads_));
  });
}

Applier::Answer Applier::execute(const auth::AuthInfo& by, const mvcc::TxnRequest& request) {
  return guarded(Quota::cost(request, p_.level), [&]() -> Answer {
    Answer answer = run_txn(by, request, reads_);
    if (answer || p_.level >= CompatLevel::k37) return answer;
    return Unexpected(apply_writes_of_failed_txn(by, request, std::move(answer).error()));
  });
}

Applier::Answer Applier::run_txn(const auth::AuthInfo& by, const mvcc::TxnRequest& request,
                                 mvcc::ResponseReads* reads) {
  TRUSS_TRY(permissions_.check(by, request));
  return as_answer(mvcc::apply_txn(p_.store, request, reads));
}

/// Reproduces a quirk of etcd up to 3.6. Every member except the one on which the client waits
/// drops a txn's top-level ranges before it checks the txn. If only such a range makes the txn
/// fail, the majority therefore still applies its writes, and so must this member. Only etcd
/// proposes such a txn; Truss does not (KvService::write_txn). Returns the error for a waiting
/// client.
Error Applier::apply_writes_of_failed_txn(const auth::AuthInfo& by, const mvcc::TxnRequest& request,
                                          Error refusal) {
  const std::int64_t before = p_.store.current_revision();
  const auto writes = mvcc::without_ranges(request);
  if (!writes || refusal.code == Code::kCorruption) return refusal;
  mvcc::ResponseReads unread(mvcc::ResponseReads::Mode::kSkip);
  const Answer written = run_txn(by, *writes, &unread);
  if (!written && written.error().code == Code::kCorruption) return written.error();
  if (p_.store.current_revision() == before) return refusal;
  p_.logger.warn(
      "applied the writes of a transaction whose range read failed. If the client sent the "
      "transaction to an etcd member, that member skipped the writes and now has different data. "
      "Compare the members with `etcdctl endpoint hashkv --cluster`",
      {{"revision", before + 1}, {"refusal", refusal.message}});
  return {
      Code::kUnknown,
      "etcdserver: the transaction's writes were applied, but its read failed: " + refusal.message};
}

/// A DeepTxn is nested too deeply to be decoded as a tree, so it is still encoded.
Applier::Answer Applier::execute(const auth::AuthInfo& by, const DeepTxn& request) {
  TRUSS_ASSIGN(const mvcc::TxnRequest flat, mvcc::flatten_txn(p_.store, request.encoded));
  return execute(by, flat);
}

Applier::Answer Applier::execute(const LeaseGrantRequest& request) {
  return guarded(mvcc::kLeaseGrantCost, [&]() -> Answer {
    TRUSS_ASSIGN(const auto ttl, p_.lessor.grant(lease::LeaseId{request.id}, request.ttl_seconds));
    return answer_at(p_.store.current_revision(), LeaseGrantResult{request.id, ttl});
  });
}

Applier::Answer Applier::execute(const auth::AuthInfo& by, const LeaseRevokeRequest& request) {
  return guarded(0, [&]() -> Answer {
    TRUSS_TRY(permissions_.check_lease(by, lease::LeaseId{request.id}));
    TRUSS_TRY(p_.lessor.revoke(lease::LeaseId{request.id}, p_.store));
    return bare_answer();
  });
}

/// From cluster version 3.6 on, all members store the remaining TTL in the database.
Applier::Answer Applier::execute(const LeaseCheckpointRequest& request) {
  const auto version = parse_version(p_.cluster_version());
  const bool persist = version && *version >= Version{3, 6, 0};
  for (const lease::Checkpoint& checkpoint : request.checkpoints) {
    p_.lessor.checkpoint(checkpoint, persist);
  }
  return bare_answer();
}

Applier::Answer Applier::execute(const AlarmRequest& request) {
  AlarmResult result;
  switch (request.action) {
    case AlarmAction::kGet:
      result.alarms = p_.alarms.list(request.alarm.alarm);
      break;
    case AlarmAction::kActivate: {
      const bool is_new = std::ranges::count(p_.alarms.list(), request.alarm) == 0;
      result.alarms = p_.alarms.activate(request.alarm, request.disk_full);
      if (is_new && !result.alarms.empty())
        log_raised_alarm(p_.logger, request, p_.quota.limit_bytes());
      break;
    }
    case AlarmAction::kDeactivate:
      result.alarms = p_.alarms.deactivate(request.alarm);
      if (!result.alarms.empty()) {
        p_.logger.warn("alarm disarmed", {{"alarm", alarm_type_text(request.alarm.alarm)},
                                          {"from", id_text(request.alarm.member)}});
      }
      break;
  }
  return answer_at(p_.store.current_revision(), std::move(result));
}

void Applier::compact(const CompactionRequest& request, absl::AnyInvocable<void(Answer)> done) {
  if (p_.alarms.active(AlarmType::kCorrupt)) return done(Unexpected(rejections::corrupt()));
  auto respond = [&store = p_.store, done = std::move(done)](const Result<>& compacted) mutable {
    if (!compacted) return done(Unexpected(compacted.error()));
    done(ApplyResponse{store.current_revision(), {}});
  };
  if (!request.physical) return respond(p_.store.compact(request.revision));
  (void)p_.store.compact(request.revision, std::move(respond));
}

}  // namespace truss::apply
