#pragma once

#include <functional>
#include <span>
#include <string>

#include "apply/alarms.h"
#include "apply/quota.h"
#include "requests/log_request.h"
#include "truss/server/callbacks.h"
#include "truss/server/permissions.h"

namespace truss::server {

/// What a request of the log does to keys, leases, users and alarms: request in, answer out. Every
/// member must come to the same data, so it depends on nothing but the requests before it.
///
/// Lives on: apply executor. Source: server/etcdserver/apply.
class Applier {
 public:
  using Answer = Result<ApplyResponse>;
  struct Parts {
    CompatLevel level;
    mvcc::Store& store;
    lease::Lessor& lessor;
    auth::AuthStore& auth_store;
    Alarms& alarms;
    const Quota& quota;
    Logger& logger;
    std::function<std::string()> cluster_version;
  };
  explicit Applier(Parts parts)
      : p_(std::move(parts)),
        permissions_(p_.auth_store, p_.lessor, Permissions::rule_of(p_.level)) {}

  /// These requests come next. Changes nothing but how long they take.
  void expect(std::span<const Result<LogRequest>> requests);
  /// `index`: of the request's entry. Errors: those for the client; no_space also for a request
  /// that was carried out beyond the quota; kCorruption if this member's db is damaged.
  Answer apply(const LogRequest& request, raft::Index index);
  /// Answers inside the call, or for a `physical` one on any thread once the records are gone.
  void compact(const CompactionRequest& request, ApplyCallback done);
  /// For a request that has no result but the revision.
  Answer bare_answer() const { return ApplyResponse{p_.store.current_revision(), {}}; }

 private:
  Answer execute(const auth::AuthInfo& by, const mvcc::PutRequest& request);
  Answer execute(const auth::AuthInfo& by, const mvcc::DeleteRangeRequest& request);
  Answer execute(const auth::AuthInfo& by, const mvcc::TxnRequest& request);
  Answer execute(const auth::AuthInfo& by, const DeepTxn& request);
  Answer execute(const auth::AuthInfo& by, const LeaseRevokeRequest& request);
  Answer execute(const auth::AuthInfo& by, const auth::Request& request, raft::Index index);
  Answer execute(const LeaseGrantRequest& request);
  Answer execute(const LeaseCheckpointRequest& request);
  Answer execute(const AlarmRequest& request);
  Answer run_txn(const auth::AuthInfo& by, const mvcc::TxnRequest& request);
  Error write_all_the_same(const auth::AuthInfo& by, const mvcc::TxnRequest& request,
                           Error refusal);
  /// Runs `change`, which may add `cost` bytes to the db, unless an alarm forbids it.
  template <class Change>
  Answer guarded(std::int64_t cost, Change change);

  const Parts p_;
  const Permissions permissions_;
};

}  // namespace truss::server
