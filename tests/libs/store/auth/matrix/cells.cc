#include "cells.h"

#include <functional>

namespace truss::matrix {
namespace {

namespace pb = ::etcdserverpb;
using google::protobuf::Message;

const std::vector<Shape>& shapes() {
  static const std::vector<Shape> kShapes = {{"a", "a", ""},
                                             {"b", "b", ""},
                                             {"c", "c", ""},
                                             {"cc", "cc", ""},
                                             {"d", "d", ""},
                                             {"(empty)", "", ""},
                                             {"b..c", "b", "c"},
                                             {"b..d", "b", "d"},
                                             {"b..cc", "b", "cc"},
                                             {"a..d", "a", "d"},
                                             {"c..e", "c", "e"},
                                             {"c..", "c", kZero},
                                             {"..", kZero, kZero},
                                             {"d..b", "d", "b"},
                                             {"c..c", "c", "c"},
                                             {"(empty)..d", "", "d"},
                                             {"(empty)..", "", kZero},
                                             {"c..c0", "c", "c" + kZero},
                                             {"b..d0", "b", "d" + kZero}};
  return kShapes;
}

/// One operation, both as a standalone request and as part of a transaction.
struct Operation {
  std::string name;
  std::string method;
  pb::RequestOp op;
  bool changes_keys = false;
};

pb::RequestOp range_op(const Shape& shape, const std::function<void(pb::RangeRequest&)>& more) {
  pb::RequestOp op;
  op.mutable_request_range()->set_key(shape.key);
  op.mutable_request_range()->set_range_end(shape.end);
  more(*op.mutable_request_range());
  return op;
}
pb::RequestOp delete_op(const Shape& shape, bool prev_kv) {
  pb::RequestOp op;
  op.mutable_request_delete_range()->set_key(shape.key);
  op.mutable_request_delete_range()->set_range_end(shape.end);
  op.mutable_request_delete_range()->set_prev_kv(prev_kv);
  return op;
}
pb::RequestOp put_op(const Shape& shape, const std::function<void(pb::PutRequest&)>& more) {
  pb::RequestOp op;
  op.mutable_request_put()->set_key(shape.key);
  op.mutable_request_put()->set_value("new");
  more(*op.mutable_request_put());
  return op;
}

std::vector<Operation> operations(const Shape& shape) {
  std::vector<Operation> all;
  const auto add = [&](std::string name, std::string method, pb::RequestOp op, bool changes) {
    all.push_back({std::move(name), std::move(method), std::move(op), changes});
  };
  add("range", "KV/Range", range_op(shape, [](auto&) {}), false);
  add("range serializable", "KV/Range", range_op(shape, [](auto& r) { r.set_serializable(true); }),
      false);
  add("range count", "KV/Range", range_op(shape, [](auto& r) { r.set_count_only(true); }), false);
  add("delete", "KV/DeleteRange", delete_op(shape, false), true);
  add("delete prev_kv", "KV/DeleteRange", delete_op(shape, true), true);
  if (!shape.end.empty()) return all;
  const auto put = [&](std::string name, const std::function<void(pb::PutRequest&)>& more) {
    add("put" + std::move(name), "KV/Put", put_op(shape, more), true);
  };
  put("", [](auto&) {});
  put(" prev_kv", [](auto& r) { r.set_prev_kv(true); });
  put(" ignore_value", [](auto& r) {
    r.set_ignore_value(true);
    r.clear_value();
  });
  put(" lease of a", [](auto& r) { r.set_lease(kLeaseOfA); });
  put(" lease of c", [](auto& r) { r.set_lease(kLeaseOfC); });
  put(" lease of none", [](auto& r) { r.set_lease(kLeaseOfNone); });
  return all;
}

std::unique_ptr<Message> alone(const pb::RequestOp& op) {
  if (op.has_request_range()) return std::make_unique<pb::RangeRequest>(op.request_range());
  if (op.has_request_put()) return std::make_unique<pb::PutRequest>(op.request_put());
  return std::make_unique<pb::DeleteRangeRequest>(op.request_delete_range());
}

pb::TxnRequest in_success(const pb::RequestOp& op) {
  pb::TxnRequest txn;
  *txn.add_success() = op;
  return txn;
}
pb::TxnRequest in_failure(const pb::RequestOp& op) {
  pb::TxnRequest txn;
  *txn.add_failure() = op;  // an empty compare succeeds, so this is authorized but not run
  return txn;
}
pb::TxnRequest nested(const pb::RequestOp& op) {
  pb::TxnRequest txn;
  *txn.add_success()->mutable_request_txn() = in_success(op);
  return txn;
}
pb::TxnRequest compared(const Shape& shape) {
  pb::TxnRequest txn;
  pb::Compare& compare = *txn.add_compare();
  compare.set_key(shape.key);
  compare.set_range_end(shape.end);
  compare.set_target(pb::Compare::VERSION);
  compare.set_result(pb::Compare::GREATER);
  compare.set_version(0);
  return txn;
}
pb::WatchRequest watching(const Shape& shape, std::int64_t start) {
  pb::WatchRequest watch;
  watch.mutable_create_request()->set_key(shape.key);
  watch.mutable_create_request()->set_range_end(shape.end);
  watch.mutable_create_request()->set_start_revision(start);
  return watch;
}

template <class Request>
void add(std::vector<Question>& all, const std::string& name, const std::string& method,
         const Request& request, bool changes_keys = false, bool only_if_refused = false) {
  all.push_back({name, method, std::make_unique<Request>(request), changes_keys, only_if_refused});
}

void add_lease_questions(std::vector<Question>& all) {
  const std::vector<std::pair<std::string, std::int64_t>> leases = {
      {"of a", kLeaseOfA}, {"of c", kLeaseOfC}, {"of none", kLeaseOfNone}, {"that isn't", 999}};
  for (const auto& [name, id] : leases) {
    pb::LeaseTimeToLiveRequest ttl;
    ttl.set_id(id);
    add(all, "ttl of lease " + name, "Lease/LeaseTimeToLive", ttl);
    ttl.set_keys(true);
    add(all, "ttl and keys of lease " + name, "Lease/LeaseTimeToLive", ttl);
    pb::LeaseKeepAliveRequest renewal;
    renewal.set_id(id);
    add(all, "renewal of lease " + name, "Lease/LeaseKeepAlive", renewal);
    pb::LeaseRevokeRequest revocation;
    revocation.set_id(id);
    add(all, "revocation of lease " + name, "Lease/LeaseRevoke", revocation, true);
  }
  add(all, "leases", "Lease/LeaseLeases", pb::LeaseLeasesRequest());
  pb::LeaseGrantRequest grant;
  grant.set_id(kLeaseOfNone);
  grant.set_ttl(3600);
  add(all, "grant of a lease that is", "Lease/LeaseGrant", grant);
}

void add_cluster_questions(std::vector<Question>& all) {
  add(all, "members", "Cluster/MemberList", pb::MemberListRequest());
  pb::MemberAddRequest addition;
  addition.add_peerurls("no url");
  add(all, "member without an address", "Cluster/MemberAdd", addition);
  pb::MemberRemoveRequest removal;
  removal.set_id(1);
  add(all, "removal of no member", "Cluster/MemberRemove", removal);
  pb::MemberUpdateRequest update;
  update.set_id(1);
  update.add_peerurls("http://127.0.0.1:1");
  add(all, "change of no member", "Cluster/MemberUpdate", update);
  pb::MemberPromoteRequest promotion;
  promotion.set_id(1);
  add(all, "promotion of no member", "Cluster/MemberPromote", promotion);
}

void add_maintenance_questions(std::vector<Question>& all, int level) {
  pb::AlarmRequest alarm;
  add(all, "alarms", "Maintenance/Alarm", alarm);
  alarm.set_action(pb::AlarmRequest::DEACTIVATE);
  alarm.set_alarm(pb::NOSPACE);
  add(all, "end of an alarm", "Maintenance/Alarm", alarm);
  add(all, "status", "Maintenance/Status", pb::StatusRequest());
  add(all, "defragment", "Maintenance/Defragment", pb::DefragmentRequest());
  add(all, "hash", "Maintenance/Hash", pb::HashRequest());
  add(all, "hash kv", "Maintenance/HashKV", pb::HashKVRequest());
  add(all, "snapshot", "Maintenance/Snapshot", pb::SnapshotRequest());
  pb::MoveLeaderRequest move;
  move.set_targetid(1);
  add(all, "leader to no member", "Maintenance/MoveLeader", move);
  pb::CompactionRequest compaction;
  compaction.set_revision(1'000'000'000);
  add(all, "compaction of the future", "KV/Compact", compaction);
  if (level < 35) return;
  pb::DowngradeRequest downgrade;
  downgrade.set_version("1.0");
  add(all, "downgrade too far", "Maintenance/Downgrade", downgrade);
}

template <class Request>
Request named(const std::string& name) {
  Request request;
  request.set_name(name);
  return request;
}

void add_user_questions(std::vector<Question>& all) {
  add(all, "users", "Auth/UserList", pb::AuthUserListRequest());
  add(all, "roles", "Auth/RoleList", pb::AuthRoleListRequest());
  for (const std::string user : {"reader", "root", "nobody", ""}) {
    add(all, "user '" + user + "'", "Auth/UserGet", named<pb::AuthUserGetRequest>(user));
    pb::AuthRoleGetRequest role;
    role.set_role(user);
    add(all, "role '" + user + "'", "Auth/RoleGet", role);
  }
  add(all, "add a user that is", "Auth/UserAdd", named<pb::AuthUserAddRequest>("reader"));
  add(all, "add a user without name", "Auth/UserAdd", named<pb::AuthUserAddRequest>(""));
  add(all, "delete no user", "Auth/UserDelete", named<pb::AuthUserDeleteRequest>("nobody"));
  add(all, "delete root", "Auth/UserDelete", named<pb::AuthUserDeleteRequest>("root"));
  add(all, "password of nobody", "Auth/UserChangePassword",
      named<pb::AuthUserChangePasswordRequest>("nobody"));
  pb::AuthUserGrantRoleRequest grant;
  grant.set_user("reader");
  grant.set_role("none such");
  add(all, "grant no role", "Auth/UserGrantRole", grant);
  auto revocation = named<pb::AuthUserRevokeRoleRequest>("reader");
  revocation.set_role("none such");
  add(all, "revoke no role", "Auth/UserRevokeRole", revocation);
  revocation.set_name("root");
  revocation.set_role("root");
  add(all, "revoke root from root", "Auth/UserRevokeRole", revocation);
}

void add_role_questions(std::vector<Question>& all) {
  add(all, "add a role that is", "Auth/RoleAdd", named<pb::AuthRoleAddRequest>("reader"));
  add(all, "add a role without name", "Auth/RoleAdd", named<pb::AuthRoleAddRequest>(""));
  pb::AuthRoleDeleteRequest deletion;
  deletion.set_role("none such");
  add(all, "delete no role", "Auth/RoleDelete", deletion);
  deletion.set_role("root");
  add(all, "delete role root", "Auth/RoleDelete", deletion);
  auto permission = named<pb::AuthRoleGrantPermissionRequest>("none such");
  permission.mutable_perm()->set_key("x");
  add(all, "permission to no role", "Auth/RoleGrantPermission", permission);
  pb::AuthRoleRevokePermissionRequest revocation;
  revocation.set_role("reader");
  revocation.set_key("none such");
  add(all, "revoke no permission", "Auth/RoleRevokePermission", revocation);
}

}  // namespace

std::vector<Question> key_questions() {
  std::vector<Question> all;
  for (const Shape& shape : shapes()) {
    for (const Operation& one : operations(shape)) {
      const auto name = [&](const char* where) { return one.name + where + ", " + shape.name; };
      all.push_back({name(""), one.method, alone(one.op), one.changes_keys, false});
      add(all, name(" in then"), "KV/Txn", in_success(one.op), one.changes_keys);
      add(all, name(" in else"), "KV/Txn", in_failure(one.op), one.changes_keys);
      add(all, name(" nested"), "KV/Txn", nested(one.op), one.changes_keys);
    }
    add(all, "compare, " + shape.name, "KV/Txn", compared(shape));
    add(all, "watch, " + shape.name, "Watch/Watch", watching(shape, 0));
  }
  return all;
}

std::vector<Question> other_questions(int level) {
  std::vector<Question> all;
  add_lease_questions(all);
  add_cluster_questions(all);
  add_maintenance_questions(all, level);
  add_user_questions(all);
  add_role_questions(all);
  add(all, "enable", "Auth/AuthEnable", pb::AuthEnableRequest());
  add(all, "disable", "Auth/AuthDisable", pb::AuthDisableRequest(), false, true);
  if (level >= 35) add(all, "auth status", "Auth/AuthStatus", pb::AuthStatusRequest());
  if (level < 37) return all;
  for (const Shape& shape : shapes()) {
    add(all, "range stream, " + shape.name, "KV/RangeStream",
        range_op(shape, [](auto&) {}).request_range());
  }
  return all;
}

pb::TxnRequest all_keys() {
  pb::TxnRequest txn;
  for (const std::string key : {"a", "b", "c", "cc", "d", "e"}) {
    pb::PutRequest& put = *txn.add_success()->mutable_request_put();
    put.set_key(key);
    put.set_value("of " + key);
    if (key == "a") put.set_lease(kLeaseOfA);
    if (key == "c") put.set_lease(kLeaseOfC);
  }
  for (const std::string name : {"a", "c", "cc", "d"}) {  // locks that were taken
    pb::DeleteRangeRequest& locks = *txn.add_success()->mutable_request_delete_range();
    locks.set_key(name + "/");
    locks.set_range_end(name + "0");
  }
  pb::PutRequest& leader = *txn.add_success()->mutable_request_put();
  leader.set_key(kLeaderOfB);
  leader.set_value("leader");
  return txn;
}

}  // namespace truss::matrix
