#include "api_fixture.h"
#include "truss/auth/errors.h"
#include "truss/proto/lock.pb.h"

using namespace truss;
using namespace truss::api;
using enum server::CompatLevel;

namespace {

/// A member with authentication on: root, and alice who may read and write [b, d).
struct Secured {
  explicit Secured(server::CompatLevel level = k36, Options options = {})
      : api(level, std::move(options)) {
    REQUIRE(api.put("a", "1"));
    REQUIRE(api.put("b", "1"));
    add_user("root", "root");
    add_user("alice", "alice");
    etcdpb::AuthRoleGrantPermissionRequest permission;
    permission.set_name("alice");
    permission.mutable_perm()->set_permtype(authpb::Permission::READWRITE);
    permission.mutable_perm()->set_key("b");
    permission.mutable_perm()->set_range_end("d");
    must<etcdpb::AuthRoleGrantPermissionResponse>("RoleGrantPermission", permission);
    must<etcdpb::AuthEnableResponse>("AuthEnable", etcdpb::AuthEnableRequest());
    root.token = log_in("root");
    alice.token = log_in("alice");
  }

  void add_user(const std::string& name, const std::string& role) {
    etcdpb::AuthUserAddRequest user;
    user.set_name(name);
    user.set_password(name);
    must<etcdpb::AuthUserAddResponse>("UserAdd", user);
    etcdpb::AuthRoleAddRequest added;
    added.set_name(role);
    must<etcdpb::AuthRoleAddResponse>("RoleAdd", added);
    etcdpb::AuthUserGrantRoleRequest grant;
    grant.set_user(name);
    grant.set_role(role);
    must<etcdpb::AuthUserGrantRoleResponse>("UserGrantRole", grant);
  }
  std::string log_in(const std::string& name) {
    etcdpb::AuthenticateRequest request;
    request.set_name(name);
    request.set_password(name);
    return must<etcdpb::AuthenticateResponse>("Authenticate", request).token();
  }
  template <class Response, class Request>
  Response must(const std::string& method, const Request& request) {
    const auto answer = api.call<Response>("/etcdserverpb.Auth/" + method, request, root);
    REQUIRE_MESSAGE(answer, method);
    return *answer;
  }

  Result<etcdpb::RangeResponse> get(const std::string& key, const CallInfo& by) {
    etcdpb::RangeRequest request;
    request.set_key(key);
    return api.call<etcdpb::RangeResponse>("/etcdserverpb.KV/Range", request, by);
  }

  SimApi api;
  CallInfo root;
  CallInfo alice;
};

std::string opened_watch(Secured& member, const std::string& key, const CallInfo& by,
                         const std::shared_ptr<FakePort>& port = std::make_shared<FakePort>()) {
  const auto stream = member.api.open("/etcdserverpb.Watch/Watch", port, by);
  etcdpb::WatchRequest request;
  request.mutable_create_request()->set_key(key);
  stream->on_message(serialize(request));
  member.api.settle();
  const auto answer = port->take<etcdpb::WatchResponse>();
  REQUIRE(answer);
  return answer->cancel_reason();
}

}  // namespace

TEST_CASE("guard: every RPC that needs a user rejects anonymous callers") {
  for (const auto level : {k34, k36}) {
    Secured member(level);
    for (const auto& each : member.api.services->methods.all()) {
      const std::string& path = each.first;
      const auto& method = each.second;
      if (method->streaming() || method->needs->need < Need::kUser) continue;
      if (method->needs->service_tells) continue;
      CAPTURE(path);
      const auto answer = member.api.call_bytes(path, SharedBytes());
      REQUIRE_FALSE(answer);
      CHECK(answer.error().message.ends_with(": user name is empty"));
      CallInfo forged;
      forged.token = "aaaaaaaaaaaaaaaa.1";
      CHECK(member.api.call_bytes(path, SharedBytes(), forged)
                .error()
                .message.ends_with(": invalid auth token"));
    }
  }
}

TEST_CASE("guard: a watch is authorized when it starts and survives the loss of the permission") {
  Secured member;
  const std::string denied =
      "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
  CHECK(opened_watch(member, "a", member.alice) == denied);
  CHECK(opened_watch(member, "b", {}) ==
        "rpc error: code = InvalidArgument desc = etcdserver: user name is empty");
  const auto port = std::make_shared<FakePort>();
  CHECK(opened_watch(member, "b", member.alice, port).empty());
  etcdpb::AuthRoleRevokePermissionRequest revocation;
  revocation.set_role("alice");
  revocation.set_key("b");
  revocation.set_range_end("d");
  member.must<etcdpb::AuthRoleRevokePermissionResponse>("RoleRevokePermission", revocation);
  etcdpb::PutRequest put;
  put.set_key("b");
  put.set_value("2");
  REQUIRE(member.api.call<etcdpb::PutResponse>("/etcdserverpb.KV/Put", put, member.root));
  member.api.settle();
  const auto event = port->take<etcdpb::WatchResponse>();
  REQUIRE(event);
  CHECK(event->events_size() == 1);
  CHECK(opened_watch(member, "b", member.alice) == denied);
}

TEST_CASE("guard: a read that waits while roles change is authorized by the new roles") {
  Secured member;
  etcdpb::RangeRequest range;
  range.set_key("b");
  std::vector<std::optional<Result<SharedBytes>>> answers(300);
  const auto ask = [&](std::string_view path, SharedBytes request, const CallInfo& by, Done done) {
    member.api.services->dispatcher.call(*member.api.services->methods.find(path), by,
                                         std::move(request), std::move(done));
  };
  etcdpb::AuthRoleAddRequest role;
  role.set_name("other");
  bool changed = false;
  ask("/etcdserverpb.Auth/RoleAdd", serialize(role), member.root,
      [&](Result<SharedBytes> answer) { changed = answer.has_value(); });
  for (auto& slot : answers) {
    ask("/etcdserverpb.KV/Range", serialize(range), member.alice,
        [&slot](Result<SharedBytes> answer) { slot = std::move(answer); });
    member.api.world.step();  // so that some reads arrive between commit and apply
  }
  member.api.settle();
  CHECK(changed);
  for (const auto& slot : answers) {
    REQUIRE(slot);
    CHECK_MESSAGE(*slot, slot->error().message);
  }
}

TEST_CASE("guard: a nested transaction is authorized at every level, unlike in etcd 3.4.23") {
  for (const auto level : {k34, k36}) {
    Secured member(level);
    etcdpb::TxnRequest txn;
    auto& inner = *txn.add_success()->mutable_request_txn();
    inner.add_success()->mutable_request_put()->set_key("a");
    const auto answer =
        member.api.call<etcdpb::TxnResponse>("/etcdserverpb.KV/Txn", txn, member.alice);
    CHECK(answer.error() == auth::errors::permission_denied());
    CHECK(member.get("a", member.root)->kvs(0).value() == "1");
  }
}

TEST_CASE(
    "guard: a certificate's name is a user only where clients must show one, and never beats a "
    "token") {
  CallInfo certified;
  certified.common_name = "alice";
  Secured closed;
  CHECK(closed.get("b", certified).error() == auth::errors::user_empty());
  Options options;
  options.common_names = true;
  Secured member(k36, options);
  CHECK(member.get("b", certified));
  CHECK(member.get("a", certified).error() == auth::errors::permission_denied());
  certified.token = member.root.token;
  CHECK(member.get("a", certified));
  certified.token = "nonsense";
  CHECK(member.get("b", certified).error() == auth::errors::invalid_auth_token());
}

TEST_CASE(
    "guard: a user who may not write all keys of a lease cannot renew it, revoke it or list them") {
  Secured member;
  etcdpb::LeaseGrantRequest grant;
  grant.set_id(7);
  grant.set_ttl(100);
  REQUIRE(member.api.call<etcdpb::LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant", grant,
                                                      member.root));
  etcdpb::PutRequest put;
  put.set_key("a");
  put.set_lease(7);
  REQUIRE(member.api.call<etcdpb::PutResponse>("/etcdserverpb.KV/Put", put, member.root));

  etcdpb::LeaseTimeToLiveRequest ttl;
  ttl.set_id(7);
  const std::string path = "/etcdserverpb.Lease/LeaseTimeToLive";
  CHECK(member.api.call<etcdpb::LeaseTimeToLiveResponse>(path, ttl, member.alice));
  ttl.set_keys(true);
  CHECK(member.api.call<etcdpb::LeaseTimeToLiveResponse>(path, ttl, member.alice).error() ==
        auth::errors::permission_denied());
  etcdpb::LeaseRevokeRequest revocation;
  revocation.set_id(7);
  CHECK(member.api
            .call<etcdpb::LeaseRevokeResponse>("/etcdserverpb.Lease/LeaseRevoke", revocation,
                                               member.alice)
            .error() == auth::errors::permission_denied());
  const auto port = std::make_shared<FakePort>();
  const auto renewals = member.api.open("/etcdserverpb.Lease/LeaseKeepAlive", port, member.alice);
  etcdpb::LeaseKeepAliveRequest renewal;
  renewal.set_id(7);
  renewals->on_message(serialize(renewal));
  member.api.settle();
  REQUIRE(port->finished);
  CHECK(*port->finished == auth::errors::permission_denied());
}

TEST_CASE("guard: a renewal checks each of many keys that no single permission covers") {
  Secured member;
  etcdpb::AuthRoleGrantPermissionRequest permission;
  permission.set_name("alice");
  permission.mutable_perm()->set_permtype(authpb::Permission::WRITE);
  permission.mutable_perm()->set_key("x");
  member.must<etcdpb::AuthRoleGrantPermissionResponse>("RoleGrantPermission", permission);
  member.root.token = member.log_in("root");
  member.alice.token = member.log_in("alice");
  REQUIRE(member.api.server->lessor().grant(lease::LeaseId{7}, 600));
  const auto attach = [&](const std::string& key) {
    etcdpb::PutRequest put;
    put.set_key(key);
    put.set_lease(7);
    REQUIRE(member.api.call<etcdpb::PutResponse>("/etcdserverpb.KV/Put", put, member.root));
  };
  const auto port = std::make_shared<FakePort>();
  const auto renewals = member.api.open("/etcdserverpb.Lease/LeaseKeepAlive", port, member.alice);
  const auto renew = [&] {
    etcdpb::LeaseKeepAliveRequest renewal;
    renewal.set_id(7);
    renewals->on_message(serialize(renewal));
    member.api.settle();
  };
  for (int i = 0; i < 200; ++i) attach("b" + std::to_string(i));
  renew();
  attach("x");
  renew();
  CHECK(port->sent.size() == 2);
  attach("e");
  renew();
  CHECK(port->sent.size() == 2);
  CHECK(port->finished == auth::errors::permission_denied());
}

TEST_CASE("guard: a waiter that loses its token or permission withdraws instead of locking") {
  Secured member;
  const auto lock = [&member](const CallInfo& by) {
    etcdpb::LeaseGrantRequest grant;
    grant.set_ttl(10'000);
    v3lockpb::LockRequest request;
    request.set_name("c");
    request.set_lease(
        member.api.call<etcdpb::LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant", grant, by)
            ->id());
    auto port = std::make_shared<FakePort>();
    member.api.open("/v3lockpb.Lock/Lock", port, by)->on_message(serialize(request));
    member.api.settle();
    return port;
  };
  v3lockpb::UnlockRequest unlock;
  unlock.set_key(lock(member.root)->take<v3lockpb::LockResponse>().value().key());
  const auto waiter = lock(member.alice);
  std::string expected = "etcdserver: invalid auth token";
  SUBCASE("the token expires") {
    member.api.world.run_for(std::chrono::seconds(301));
    member.root.token = member.log_in("root");
  }
  SUBCASE("the user is deleted") {
    etcdpb::AuthUserDeleteRequest request;
    request.set_name("alice");
    member.must<etcdpb::AuthUserDeleteResponse>("UserDelete", request);
  }
  SUBCASE("the user may only read") {
    etcdpb::AuthRoleGrantPermissionRequest request;
    request.set_name("alice");
    request.mutable_perm()->set_key("b");
    request.mutable_perm()->set_range_end("d");
    member.must<etcdpb::AuthRoleGrantPermissionResponse>("RoleGrantPermission", request);
    expected = "etcdserver: permission denied";
  }
  const auto next = lock(member.root);
  REQUIRE(member.api.call<v3lockpb::UnlockResponse>("/v3lockpb.Lock/Unlock", unlock, member.root));
  member.api.settle();
  CHECK(waiter->finished == Error{Code::kUnknown, expected});
  CHECK(next->take<v3lockpb::LockResponse>());
}

TEST_CASE("guard: after a lost permission, a withdrawal undoes only the call's own write") {
  Secured member;
  etcdpb::LeaseGrantRequest grant;
  grant.set_id(1);
  grant.set_ttl(10'000);
  REQUIRE(member.api.call<etcdpb::LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant", grant,
                                                      member.root));
  const auto put_as_root = [&member](const std::string& key) {
    etcdpb::PutRequest request;
    request.set_key(key);
    request.set_lease(1);
    REQUIRE(member.api.call<etcdpb::PutResponse>("/etcdserverpb.KV/Put", request, member.root));
  };
  bool is_created_by_root = false;
  bool is_written_by_root = false;
  SUBCASE("the key is the call's own") {}
  SUBCASE("another user has created the key") { is_created_by_root = true; }
  SUBCASE("another user has written the key") { is_written_by_root = true; }
  put_as_root("c/holder");
  if (is_created_by_root) put_as_root("c/1");
  v3lockpb::LockRequest request;
  request.set_name("c");
  request.set_lease(1);
  const auto call =
      member.api.open("/v3lockpb.Lock/Lock", std::make_shared<FakePort>(), member.alice);
  call->on_message(serialize(request));
  member.api.settle();
  REQUIRE(member.get("c/1", member.root).value().count() == 1);
  if (is_written_by_root) put_as_root("c/1");
  etcdpb::AuthUserDeleteRequest removal;
  removal.set_name("alice");
  member.must<etcdpb::AuthUserDeleteResponse>("UserDelete", removal);
  call->on_done({Code::kCanceled, ""});
  member.api.settle();
  const bool stays = is_created_by_root || is_written_by_root;
  CHECK(member.get("c/1", member.root).value().count() == (stays ? 1 : 0));
}
