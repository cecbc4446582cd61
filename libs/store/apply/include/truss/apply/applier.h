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

/// Applies one request from the log to the keys, leases, users or alarms, and returns its response.
/// The server's ApplyLoop and the offline replay of a WAL share this class. It corresponds to
/// etcd's server/etcdserver/apply.
///
/// For a put, it checks the alarms, the user's permission and the lease, in that order, and then
/// writes to the store. The caller skips entries that the database already contains, and handles
/// membership changes.
///
/// States: the class keeps no state between requests. The replicated alarms select what it rejects.
/// CORRUPT rejects writes to keys, grants and revocations of leases, and compactions. NOSPACE
/// rejects the requests that put keys or grant leases.
///
/// Invariants:
/// - Every member must reach the same state, so the effect of a request depends only on the
///   preceding requests.
/// - The size of the database differs between members, so the quota affects only the response. A
///   request that exceeds the quota is applied, but returns no_space.
///
/// Executor: apply, in a server. Calls must come one at a time and in log order.
class Applier {
 public:
  using Answer = Result<ApplyResponse>;
  struct Dependencies {
    CompatLevel level;
    mvcc::Store& store;
    lease::Lessor& lessor;
    auth::AuthStore& auth_store;
    Alarms& alarms;
    const Quota& quota;
    Logger& logger;
    std::function<std::string()> cluster_version;
  };
  explicit Applier(Dependencies dependencies)
      : p_(std::move(dependencies)),
        permissions_(p_.auth_store, p_.lessor, Permissions::rule_of(p_.level)) {}

  /// Prefetches the keys of the requests that will be applied next. Affects only performance.
  void expect(std::span<const Result<LogRequest>> requests);
  /// Applies the request of the entry at `index`. `reads` decides when the reads for the response
  /// run; by default they run immediately.
  /// Errors: kCorruption if the database is corrupt, after which the caller must not continue. All
  /// other errors are responses for the client.
  Answer apply(const LogRequest& request, raft::Index index, mvcc::ResponseReads* reads = nullptr);
  /// Starts a compaction, and calls `done` before it returns. For a `physical` compaction, it calls
  /// `done` on any thread once the records are deleted.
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
  /// Runs `change`, which may add `cost` bytes to the database, unless an alarm forbids it.
  template <class Change>
  Answer guarded(std::int64_t cost, Change change);

  const Dependencies p_;
  const Permissions permissions_;
  mvcc::ResponseReads* reads_ = nullptr;  ///< the argument of the current call of apply()
};

}  // namespace truss::apply
