#include "truss/waltool/fields.h"

#include <doctest/doctest.h>

#include "truss/proto/legacy.pb.h"
#include "truss/proto/raft_internal.pb.h"

// The texts are those of etcd-dump-logs for the same entries.
using namespace truss;
using namespace truss::waltool;
using tool::Values;

namespace {

std::string shown(const google::protobuf::Message& request, Values values = Values::kShown) {
  return fields_text(request.SerializeAsString(), values);
}

std::string json_of(const google::protobuf::Message& request, Values values) {
  std::string out;
  tool::JsonWriter json(out);
  write_fields(json, request.SerializeAsString(), values);
  return out;
}

etcdserverpb::InternalRaftRequest put(const std::string& key, const std::string& value) {
  etcdserverpb::InternalRaftRequest out;
  out.mutable_header()->set_id(8);
  out.mutable_put()->set_key(key);
  out.mutable_put()->set_value(value);
  return out;
}

}  // namespace

TEST_CASE("fields: requests read as etcd-dump-logs prints them") {
  etcdserverpb::InternalRaftRequest txn;
  txn.set_id(8);
  for (auto* op : {txn.mutable_txn()->add_success(), txn.mutable_txn()->add_failure()}) {
    op->mutable_request_delete_range()->set_key("a");
    op->mutable_request_delete_range()->set_range_end("b");
  }
  CHECK(shown(txn) ==
        "ID:8 txn:<success:<request_delete_range:<key:\"a\" range_end:\"b\" > > "
        "failure:<request_delete_range:<key:\"a\" range_end:\"b\" > > > ");
  etcdserverpb::InternalRaftRequest compaction;
  compaction.set_id(9);
  compaction.mutable_compaction()->set_physical(true);
  CHECK(shown(compaction) == "ID:9 compaction:<physical:true > ");
  etcdserverpb::InternalRaftRequest grant;
  grant.set_id(26);
  auto& permission = *grant.mutable_auth_role_grant_permission();
  permission.set_name("role3");
  permission.mutable_perm()->set_permtype(authpb::Permission::WRITE);
  permission.mutable_perm()->set_key("Keys");
  CHECK(shown(grant) ==
        "ID:26 auth_role_grant_permission:<name:\"role3\" perm:<permType:WRITE key:\"Keys\" > > ");
  CHECK(shown(put("a\n\x01\"", "v")) == "header:<ID:8 > put:<key:\"a\\n\\001\\\"\" value:\"v\" > ");
}

TEST_CASE("fields: legacy requests, empty ones, and what is neither") {
  etcdserverpb::Request request;
  request.set_id(1);
  request.set_method("PUT");
  request.set_path("/0/version");
  request.set_val("3.4.0");
  CHECK(shown(request) == "method=PUT path=\"/0/version\" val=\"3.4.0\"");
  CHECK(shown(request, Values::kHidden) == "method=PUT path=\"/0/version\" val=<5 B>");
  CHECK(fields_text("", Values::kShown) == "");
  CHECK(fields_text("\x07", Values::kShown) == "???");
  // Field 3 is a message, not a number: Go refuses it, C++ would count it among the unknown.
  CHECK(fields_text("\x18\x01", Values::kShown) == "???");
}

TEST_CASE("fields: a put whose user name is not UTF-8 is not shown as a legacy request") {
  etcdserverpb::InternalRaftRequest request = put("k", "v");
  request.mutable_header()->set_username("name");
  std::string payload = request.SerializeAsString();
  payload[payload.find("name")] = '\xff';
  CHECK(fields_text(payload, Values::kShown) == "???");
}

TEST_CASE("fields: hidden are values when asked for, passwords always") {
  CHECK(shown(put("k", "secret"), Values::kHidden) ==
        "header:<ID:8 > put:<key:\"k\" value:<6 B> > ");
  CHECK(json_of(put("k", "v"), Values::kHidden) ==
        R"({"header":{"ID":8},"put":{"key":"aw==","keyText":"k","valueBytes":1}})");
  CHECK(json_of(put("k", "v"), Values::kShown) ==
        R"({"header":{"ID":8},"put":{"key":"aw==","keyText":"k","value":"dg==","valueText":"v"}})");
  etcdserverpb::InternalRaftRequest user;
  user.mutable_auth_user_add()->set_name("root");
  user.mutable_auth_user_add()->set_password("pw");
  CHECK(shown(user) == "auth_user_add:<name:\"root\" password:\"<value removed>\" > ");
  CHECK(json_of(user, Values::kShown).find("pw") == std::string::npos);
}
