#pragma once

#include <absl/functional/any_invocable.h>

#include <functional>
#include <span>
#include <string>

#include "truss/apply/alarms.h"
#include "truss/apply/log_request.h"
#include "truss/apply/permissions.h"
#include "truss/apply/quota.h"
#include "truss/apply/response.h"
#include "truss/mvcc/response_reads.h"

namespace truss::apply {

/// Applies a request from the log to keys, leases, users and alarms, and returns its response.
/// Every member must reach the same state, so the result depends only on the preceding requests.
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

  /// Prefetches the keys of the requests that will be applied next. Affects only performance.
  void expect(std::span<const Result<LogRequest>> requests);
  /// Applies the request of the entry at `index`. Errors: those to return to the client; no_space
  /// even if the request was applied but exceeded the quota; kCorruption if the database is
  /// corrupt. `reads` decides when the reads for the response run; by default they run at once.
  Answer apply(const LogRequest& request, raft::Index index, mvcc::ResponseReads* reads = nullptr);
  /// Calls `done` inside the call or, for a `physical` compaction, on any thread once the records
  /// are deleted.
  void compact(const CompactionRequest& request, absl::AnyInvocable<void(Answer)> done);
  /// Returns the response for a request whose only result is the current revision.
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
  Answer run_txn(const auth::AuthInfo& by, const mvcc::TxnRequest& request,
                 mvcc::ResponseReads* reads);
  Error apply_writes_of_failed_txn(const auth::AuthInfo& by, const mvcc::TxnRequest& request,
                                   Error refusal);
  /// Runs `change`, which may add `cost` bytes to the db, unless an alarm forbids it.
  template <class Change>
  Answer guarded(std::int64_t cost, Change change);

  const Parts p_;
  const Permissions permissions_;
  mvcc::ResponseReads* reads_ = nullptr;  ///< of the request that is being applied
};

}  // namespace truss::apply
