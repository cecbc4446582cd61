#pragma once

#include <vector>

#include "truss/apply/vocabulary.h"
#include "truss/auth/auth_info.h"
#include "truss/auth/store.h"
#include "truss/lease/lessor.h"
#include "truss/mvcc/requests.h"

namespace truss::apply {

/// Checks whether a user is permitted to do everything that a request would do. Log entries are
/// checked when they are applied and must get the same result on every member, so the rule depends
/// on the cluster's release. Requests that only this member serves use kStrict, the latest rule.
///
/// The errors are those of AuthStore::is_put_permitted(). Thread: any.
/// Source: server/etcdserver/apply/apply_auth.go.
class Permissions {
 public:
  enum class Rule : std::uint8_t {
    k34,      ///< 3.4.23: inside a txn, nested txns, leases and previous values are not checked
    kStrict,  ///< 3.5 and later
  };
  Permissions(const auth::AuthStore& store, const lease::Lessor& lessor, Rule rule)
      : store_(store), lessor_(lessor), rule_(rule) {}
  /// Returns the rule for checking log entries at compatibility level `level`.
  static Rule rule_of(CompatLevel level) {
    return level == CompatLevel::k34 ? Rule::k34 : Rule::kStrict;
  }

  Result<> check(const auth::AuthInfo& by, const mvcc::RangeRequest& request) const;
  Result<> check(const auth::AuthInfo& by, const mvcc::PutRequest& request) const;
  Result<> check(const auth::AuthInfo& by, const mvcc::DeleteRangeRequest& request) const;
  Result<> check(const auth::AuthInfo& by, const mvcc::TxnRequest& request) const;
  /// Checks that the user may write every key attached to the lease, if the lease exists. Revoking
  /// a lease deletes its keys, and attaching a key can prevent other users from revoking it.
  Result<> check_lease(const auth::AuthInfo& by, lease::LeaseId lease) const;

 private:
  Result<> check_all(const auth::AuthInfo& by, const std::vector<mvcc::RequestOp>& ops) const;
  Result<> check_in_txn(const auth::AuthInfo& by, const mvcc::PutRequest& request) const;
  Result<> check_in_txn(const auth::AuthInfo& by, const mvcc::TxnRequest& request) const;

  const auth::AuthStore& store_;
  const lease::Lessor& lessor_;
  const Rule rule_;
};

}  // namespace truss::apply
