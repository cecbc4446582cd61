#include "truss/apply/permissions.h"

namespace truss::apply {
Result<> Permissions::check(const auth::AuthInfo& by, const mvcc::RangeRequest& request) const {
  return store_.is_range_permitted(by, request.key, request.range_end);
}

Result<> Permissions::check(const auth::AuthInfo& by, const mvcc::PutRequest& request) const {
  if (!store_.enabled()) return {};
  TRUSS_TRY(store_.is_put_permitted(by, request.key));
  TRUSS_TRY(check_lease(by, request.lease));
  if (!request.prev_kv) return {};
  return store_.is_range_permitted(by, request.key, {});
}

Result<> Permissions::check(const auth::AuthInfo& by,
                            const mvcc::DeleteRangeRequest& request) const {
  if (!store_.enabled()) return {};
  TRUSS_TRY(store_.is_delete_range_permitted(by, request.key, request.range_end));
  if (!request.prev_kv) return {};
  return store_.is_range_permitted(by, request.key, request.range_end);
}

Result<> Permissions::check(const auth::AuthInfo& by, const mvcc::TxnRequest& request) const {
  if (!store_.enabled()) return {};
  for (const mvcc::Compare& compare : request.compare) {
    TRUSS_TRY(store_.is_range_permitted(by, compare.key, compare.range_end));
  }
  TRUSS_TRY(check_all(by, request.success));
  return check_all(by, request.failure);
}

/// Inside a txn, etcd 3.4 checks neither the lease and `prev_kv` of a put, nor a nested txn.
Result<> Permissions::check_in_txn(const auth::AuthInfo& by,
                                   const mvcc::PutRequest& request) const {
  return rule_ == Rule::k34 ? store_.is_put_permitted(by, request.key) : check(by, request);
}

Result<> Permissions::check_in_txn(const auth::AuthInfo& by,
                                   const mvcc::TxnRequest& request) const {
  return rule_ == Rule::k34 ? Result<>() : check(by, request);
}

/// Checks the operations of one txn branch. Both branches are checked, whichever is taken.
Result<> Permissions::check_all(const auth::AuthInfo& by,
                                const std::vector<mvcc::RequestOp>& ops) const {
  for (const mvcc::RequestOp& op : ops) {
    TRUSS_TRY(std::visit(
        [&]<class T>(const T& request) -> Result<> {
          if constexpr (std::is_same_v<T, std::monostate>) {
            return {};
          } else if constexpr (requires { check_in_txn(by, request); }) {
            return check_in_txn(by, request);
          } else {
            return check(by, request);  // fails to compile for an operation without a check
          }
        },
        op.op));
  }
  return {};
}

/// The user must be allowed to write every key of the lease, because revoking it deletes them.
Result<> Permissions::check_lease(const auth::AuthInfo& by, lease::LeaseId lease) const {
  if (!store_.enabled() || lease == lease::kNoLease) return {};
  if (rule_ == Rule::kStrict && store_.is_admin_permitted(by)) return {};
  return store_.are_keys_permitted(by, schema::PermissionType::kWrite, [&](ByteView from) {
    return lessor_.first_key_from(lease, from);
  });
}

}  // namespace truss::apply
