// Builds the requests of etcd's lock and election recipes. The queue for `name` has one key per
// session, `name/LEASE`. The key with the lowest create revision holds the lock or leads.

#include "services/recipe_keys.h"

#include <array>
#include <charconv>
#include <utility>

namespace truss::api {
namespace {

namespace pb = etcdserverpb;

pb::RangeRequest one_key(const std::string& name, pb::RangeRequest::SortOrder order) {
  pb::RangeRequest request;
  request.set_key(name + '/');
  request.set_range_end(name + '0');  // '0' is the character after '/'
  request.set_limit(1);
  request.set_sort_target(pb::RangeRequest::CREATE);
  request.set_sort_order(order);
  return request;
}

pb::Compare last_written_at(const std::string& key, std::int64_t revision) {
  pb::Compare compare;
  compare.set_target(pb::Compare::MOD);
  compare.set_key(key);
  compare.set_mod_revision(revision);
  return compare;
}

}  // namespace

std::string session_key(const std::string& name, std::int64_t lease) {
  std::array<char, 20> hex{};
  const auto end = std::to_chars(hex.data(), hex.data() + hex.size(), lease, 16).ptr;
  return name + '/' + std::string(hex.data(), end);
}

pb::RangeRequest oldest_key(const std::string& name) {
  return one_key(name, pb::RangeRequest::ASCEND);
}

pb::RangeRequest key_before(const std::string& name, std::int64_t revision) {
  pb::RangeRequest request = one_key(name, pb::RangeRequest::DESCEND);
  request.set_max_create_revision(revision);
  return request;
}

pb::Compare created_at(const std::string& key, std::int64_t revision) {
  pb::Compare compare;
  compare.set_target(pb::Compare::CREATE);
  compare.set_key(key);
  compare.set_create_revision(revision);
  return compare;
}

pb::Compare absent(const std::string& key) {
  pb::Compare compare = created_at(key, 1);
  compare.set_result(pb::Compare::LESS);
  return compare;
}

pb::RequestOp get(const std::string& key) {
  pb::RequestOp op;
  op.mutable_request_range()->set_key(key);
  return op;
}

pb::RequestOp put(const std::string& key, const std::string& value, std::int64_t lease) {
  pb::RequestOp op;
  auto& request = *op.mutable_request_put();
  request.set_key(key);
  request.set_value(value);
  request.set_lease(lease);
  return op;
}

pb::RequestOp remove(const std::string& key) {
  pb::RequestOp op;
  op.mutable_request_delete_range()->set_key(key);
  return op;
}

pb::RequestOp rewrite(const std::string& key) {
  pb::RequestOp op = put(key, "", 0);
  op.mutable_request_put()->set_ignore_value(true);
  op.mutable_request_put()->set_ignore_lease(true);
  return op;
}

/// Removes `key`, which was created at `revision`, from the queue. Calls with the same lease share
/// the key, so the oldest key may have been granted to another call. Such a key must stay.
pb::TxnRequest withdrawal(const std::string& name, const std::string& key, std::int64_t revision,
                          bool creator) {
  // The transaction is built from the inside out. It means:
  // - If the caller is the creator and the key is unmodified, delete the key.
  // - Otherwise, if the key still exists and an older key is in the queue, delete the key.
  pb::TxnRequest unless_oldest;
  pb::Compare& none_older = *unless_oldest.add_compare() = created_at(name + '/', revision - 1);
  none_older.set_range_end(name + '0');
  none_older.set_result(pb::Compare::GREATER);
  *unless_oldest.add_failure() = remove(key);

  pb::TxnRequest if_present;
  *if_present.add_compare() = created_at(key, revision);
  *if_present.add_success()->mutable_request_txn() = std::move(unless_oldest);
  if (!creator) return if_present;

  pb::TxnRequest if_unmodified;
  *if_unmodified.add_compare() = last_written_at(key, revision);
  *if_unmodified.add_success() = remove(key);
  *if_unmodified.add_failure()->mutable_request_txn() = std::move(if_present);
  return if_unmodified;
}

pb::TxnRequest on_behalf_of(const std::string& user, const std::string& key, std::int64_t revision,
                            pb::TxnRequest withdrawal) {
  pb::TxnRequest txn;
  *txn.add_compare() = last_written_at(key, revision);
  *txn.add_success()->mutable_request_txn() = std::move(withdrawal);
  // etcd's log entries have no field for a comment, so a read without effect carries it.
  *txn.add_failure() = get("withdrawn by the member for user " + user);
  return txn;
}

}  // namespace truss::api
