#include "truss/client/lock.h"

#include "lease_keeper.h"
#include "txn_codec.h"
#include "watcher.h"

/// Every contender creates one key below the lock's prefix, and the oldest key holds the lock.
/// Each attempt has a new lease, so a delayed request cannot recreate the key of a released lock.
namespace truss::client {
namespace {

constexpr Duration kCancellationInterval = std::chrono::milliseconds(100);

Unexpected lock_lost(const std::string& key) {
  return unsent({Code::kAborted, "the lease of " + truss::quoted(key) + " was lost or released"});
}

/// One attempt to get a lock, on the application's thread.
struct Contender {
  /// Creates the key, and returns its create revision.
  Result<std::int64_t> enqueue(const std::string& value) const {
    const std::string& key = keeper.lock_key();
    const Txn create{{Compare::absent(key)}, {Put{key, value, keeper.id()}}, {Get{key}}};
    TRUSS_ASSIGN(const TxnResult result, run(create));
    if (result.succeeded) return result.header.revision;
    if (result.results[0].kvs.empty()) return lock_lost(key);
    return result.results[0].kvs[0].create_revision;
  }

  Result<> wait_for_turn(const std::string& prefix, const Lock& lock) const {
    const Get predecessor{.keys = Keys::prefix(prefix),
                          .limit = 1,
                          .sort_by = SortBy::kCreateRevision,
                          .descending = true,
                          .max_create_revision = lock.revision() - 1};
    for (;;) {
      TRUSS_ASSIGN(const TxnResult result, run({{lock.fence()}, {predecessor}}));
      if (!result.succeeded || !lock.held()) return lock_lost(lock.key());
      if (result.results[0].kvs.empty()) return {};
      TRUSS_TRY(check_may_wait());
      const auto watcher = std::make_shared<Watcher>(router, result.results[0].kvs[0].key,
                                                     WatchOptions{result.header.revision}, false);
      watcher->start();
      Result<> waited = wait_for_deletion(*watcher);
      watcher->cancel();
      if (!waited) return waited;
    }
  }

  /// Also returns after a compaction, which may hide the deletion.
  Result<> wait_for_deletion(Watcher& watcher) const {
    for (;;) {
      const auto batch =
          watcher.take(std::min(kCancellationInterval, deadline - router.loop().now()));
      const Code code = batch ? Code::kOk : batch.error().code;
      if (code == Code::kOutOfRange) return {};
      if (batch && std::ranges::any_of(batch->events, &Event::deleted)) return {};
      if (!batch && code != Code::kDeadlineExceeded) return Unexpected(batch.error());
      TRUSS_TRY(check_may_wait());
    }
  }

  /// Repeats an idempotent transaction while the attempt can still succeed.
  Result<TxnResult> run(const Txn& txn) const {
    TRUSS_ASSIGN(Request request, txn_request(txn));
    request.route = Route::kRepeatable;
    for (;;) {
      request.deadline = router.loop().now() + keeper.remaining();
      const auto response = router.call_with_retries(request);
      if (response || !is_transient(response.error())) return txn_result(txn, response);
      TRUSS_TRY(check_may_wait());
    }
  }

  Result<> check_may_wait() const {
    if (router.loop().closed()) return client_closed();
    if (options.canceled && options.canceled())
      return fail(Code::kCanceled, "the wait for " + truss::quoted(name) + " was canceled");
    if (keeper.remaining() == Duration::zero())
      return router.explain(lock_lost(keeper.lock_key()).error());
    if (router.loop().now() < deadline) return {};
    return router.explain(
        {Code::kDeadlineExceeded, "timed out waiting for " + truss::quoted(name)});
  }

  Router& router;
  LeaseKeeper& keeper;
  const std::string& name;
  const LockOptions& options;
  const MonoTime deadline = router.loop().now() + bounded(options.wait);
};

}  // namespace

Result<Lock> Lock::acquire(Client& client, const std::string& name, const LockOptions& options) {
  return acquire_with_value(client, name, {}, options);
}

Result<Lock> Lock::acquire_with_value(Client& client, const std::string& name,
                                      const std::string& value, const LockOptions& options) {
  if (name.empty()) return fail(Code::kInvalidArgument, "a lock or an election needs a name");
  const std::string prefix = name + "/";
  TRUSS_ASSIGN(Lease lease, Lease::Impl::grant(client, options.ttl, prefix));
  const Contender contender{*lease.impl_->router, *lease.impl_->keeper, name, options};
  Lock lock(std::move(lease), contender.keeper.lock_key());
  TRUSS_ASSIGN(lock.revision_, contender.enqueue(value));
  contender.keeper.expect_key(lock.revision_);
  TRUSS_TRY(contender.wait_for_turn(prefix, lock));
  return lock;
}

Result<> Lock::set_value(const std::string& value) {
  if (!held()) return lock_lost(key_);
  const Txn update{{fence()}, {Put{key_, value, lease_.id()}}};
  TRUSS_ASSIGN(const Request request, txn_request(update));
  TRUSS_ASSIGN(const TxnResult result, txn_result(update, lease_.impl_->router->call(request)));
  if (result.succeeded) return {};
  lease_.impl_->keeper->stop();
  return lock_lost(key_);
}

}  // namespace truss::client
