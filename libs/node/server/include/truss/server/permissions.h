#pragma once

#include <vector>

#include "truss/auth/auth_info.h"
#include "truss/auth/store.h"
#include "truss/lease/lessor.h"
#include "truss/mvcc/requests.h"
#include "truss/server/vocabulary.h"

namespace truss::server {

/// Whether a user may do all that a request would do. The log's entries are judged by this when
/// they are applied, on every member alike, so the answer depends on the release that the cluster
/// runs: kStrict judges as the latest does, for what a client asks of this member.
///
/// The errors are those of AuthStore::is_put_permitted(). Thread: any.
/// Source: server/etcdserver/apply/apply_auth.go.
class Permissions {
 public:
  enum class Rule : std::uint8_t {
    k34,  ///< 3.4.23: within a txn neither nested ones nor leases nor previous values are judged
    kStrict,  ///< 3.5 and later
  };
  Permissions(const auth::AuthStore& store, const lease::Lessor& lessor, Rule rule)
      : store_(store), lessor_(lessor), rule_(rule) {}
  /// The rule of log entries.
  static Rule rule_of(CompatLevel level) {
    return level == CompatLevel::k34 ? Rule::k34 : Rule::kStrict;
  }

  Result<> check(const auth::AuthInfo& by, const mvcc::RangeRequest& request) const;
  Result<> check(const auth::AuthInfo& by, const mvcc::PutRequest& request) const;
  Result<> check(const auth::AuthInfo& by, const mvcc::DeleteRangeRequest& request) const;
  Result<> check(const auth::AuthInfo& by, const mvcc::TxnRequest& request) const;
  /// Whether every key that the lease holds, if there is such a lease, may be written: who revokes
  /// it deletes them, and who attaches a key may make it unrevokable for others.
  Result<> check_lease(const auth::AuthInfo& by, lease::LeaseId lease) const;

 private:
  Result<> check_all(const auth::AuthInfo& by, const std::vector<mvcc::RequestOp>& ops) const;
  Result<> check_in_txn(const auth::AuthInfo& by, const mvcc::PutRequest& request) const;
  Result<> check_in_txn(const auth::AuthInfo& by, const mvcc::TxnRequest& request) const;

  const auth::AuthStore& store_;
  const lease::Lessor& lessor_;
  const Rule rule_;
};

}  // namespace truss::server
