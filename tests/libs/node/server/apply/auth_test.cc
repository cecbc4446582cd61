#include <doctest/doctest.h>

#include "auth_steps.h"
#include "disk_tools.h"
#include "sim_cluster.h"
#include "truss/apply/permissions.h"
#include "truss/auth/errors.h"
#include "truss/test_support/artefacts.h"

/// Users and roles in the log, on disk and in snapshots.
using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;
using schema::PermissionType;
using test_support::unpacked;

namespace {

bool refused(const std::optional<Result<ApplyResponse>>& answer, const Error& error) {
  return answer && !*answer && answer->error() == error;
}

Config member_at(CompatLevel level) {
  Config config = small_config();
  config.compat = level;
  return config;
}

std::string alarm_body(AlarmAction action, raft::NodeId member) {
  std::string body;
  PbWriter out(body);
  out.put_varint(1, static_cast<std::uint64_t>(action));
  out.put_varint(2, member.value());
  out.put_varint(3, static_cast<std::uint64_t>(AlarmType::kNoSpace));
  return body;
}

/// Returns the next change to users and roles. Some changes have no effect.
Step next_step(Random& random) {
  const std::string user = "u" + std::to_string(random.below(4));
  const std::string role = "r" + std::to_string(random.below(4));
  const std::string key = "k" + std::to_string(random.below(9));
  switch (random.below(7)) {
    case 0:
      return add_user(user);
    case 1:
      return delete_user(user);
    case 2:
      return grant_role(user, role);
    case 3:
      return revoke_role(user, role);
    case 4:
      return add_role(role);
    case 5:
      return delete_role(role);
    default:
      return grant_permission(role, {PermissionType::kReadWrite, key, ""});
  }
}

}  // namespace

TEST_CASE("etcd data directories with users open, keep the users and accept changes") {
  for (const char* artefact : {"single", "torn-tail-truncated", "torn-tail-sector"}) {
    CAPTURE(std::string(artefact));
    SimFileSystem disk;
    load_tree(disk, join_path(unpacked(std::string(artefact) + ".tar.xz"), "s1.etcd"), "/data");
    std::string users;
    for (int start = 0; start < 2; ++start) {
      SimRuntime world(5);
      SimServer server(world, disk, small_config());
      REQUIRE_MESSAGE(server.started(), server.error());
      REQUIRE_MESSAGE(server.run_until_ready(), server.member().death());
      CHECK(server->auth_store().enabled());
      if (start == 0) users = users_of(*server);
      CHECK(users_of(*server) == users);
      CHECK(users.find("user alice: reader writer\nuser nopw:\nuser root: root\n") !=
            std::string::npos);
      // The database was full.
      (void)server.ask(Op::kAlarm, alarm_body(AlarmAction::kDeactivate, server->member_id()));
      CHECK(refused(server.put("k", "v"), auth::errors::user_empty()));
      CHECK(*server.ask(Op::kPut, SimServer::put_body("k", "v"), as(server, "root")));
      server->stop();
    }
  }
}

TEST_CASE("a restored member of two knows the users before it has a leader") {
  SimFileSystem disk;
  load_tree(disk, join_path(unpacked("restored.tar.xz"), "rest.etcd"), "/data");
  SimRuntime world(5);
  SimServer server(world, disk, small_config());
  REQUIRE_MESSAGE(server.started(), server.error());
  CHECK(server->auth_store().enabled());
  CHECK(server->auth_store().user_list() == std::vector<std::string>{"alice", "nopw", "root"});
}

TEST_CASE("writes are checked when they are applied") {
  SimFileSystem disk;
  SimRuntime world(1);
  SimServer server(world, disk, small_config());
  REQUIRE(server.run_until_ready());
  secure(server);
  for (const Step& step : {add_user("alice"), add_role("r"), grant_role("alice", "r"),
                           grant_permission("r", {PermissionType::kWrite, "a", "b"})}) {
    CHECK(run(server, step) == "");
  }
  const auto put = [&](const std::string& key, const auth::AuthInfo& by) {
    return server.ask(Op::kPut, SimServer::put_body(key, "v"), by);
  };
  const auth::AuthInfo alice = as(server, "alice");
  CHECK(*put("a1", alice));
  CHECK(refused(put("b", alice), auth::errors::permission_denied()));
  CHECK(refused(put("a1", {}), auth::errors::user_empty()));
  // This request also returns the previous value, which the user may not read.
  CHECK(refused(server.ask(Op::kPut, SimServer::put_body("a1", "v") + "\x20\x01", alice),
                auth::errors::permission_denied()));
  CHECK(refused(server.ask(Op::kAuthUserAdd, add_user("eve").body, alice),
                auth::errors::permission_denied()));
  CHECK(*server.ask(Op::kAuthUserGet, add_role("alice").body, alice));
  CHECK(refused(server.ask(Op::kAuthUserGet, add_role("root").body, alice),
                auth::errors::permission_denied()));
  CHECK(run(server, add_user("eve")) == "");
  CHECK(refused(put("a1", alice), auth::errors::old_revision()));
}

TEST_CASE("a lease is revoked only by expiry or by a user who may write all its keys") {
  SimFileSystem disk;
  SimRuntime world(1);
  SimServer server(world, disk, small_config());
  REQUIRE(server.run_until_ready());
  REQUIRE(*server.ask(Op::kLeaseGrant, numbers({{1, 5}, {2, 7}})));  // 5 s, id 7
  const std::string of_lease = numbers({{3, 7}});
  REQUIRE(*server.ask(Op::kPut, SimServer::put_body("other", "v") + of_lease));
  secure(server);
  for (const Step& step : {add_user("alice"), add_role("r"), grant_role("alice", "r"),
                           grant_permission("r", {PermissionType::kReadWrite, "a", "b"})}) {
    CHECK(run(server, step) == "");
  }
  const auth::AuthInfo alice = as(server, "alice");
  const Error denied = auth::errors::permission_denied();
  CHECK(refused(server.ask(Op::kLeaseRevoke, numbers({{1, 7}}), alice), denied));
  CHECK(refused(server.ask(Op::kPut, SimServer::put_body("a", "v") + of_lease, alice), denied));
  CHECK(server.get("other"));
  CHECK(world.run_until([&] { return !server.get("other"); }, std::chrono::minutes(1)));
}

TEST_CASE("a txn's permissions are checked by the rule of the cluster's release") {
  using mvcc::RequestOp;
  for (const CompatLevel level : {CompatLevel::k34, CompatLevel::k36}) {
    CAPTURE(level_name(level));
    SimFileSystem disk;
    SimRuntime world(1);
    SimServer server(world, disk, member_at(level));
    REQUIRE(server.run_until_ready());
    secure(server);
    for (const Step& step : {add_user("alice"), add_role("r"), grant_role("alice", "r"),
                             grant_permission("r", {PermissionType::kWrite, "a", "b"})}) {
      CHECK(run(server, step) == "");
    }
    const Permissions log(server->auth_store(), server->lessor(), Permissions::rule_of(level));
    const auth::AuthInfo alice = as(server, "alice");
    const mvcc::PutRequest mine{.key = "a1"};
    const mvcc::PutRequest with_old_value{.key = "a1", .prev_kv = true};
    const mvcc::PutRequest foreign{.key = "z"};
    const mvcc::TxnRequest nested{{}, {RequestOp{foreign}}, {}};
    CHECK(log.check(alice, mvcc::TxnRequest{{}, {RequestOp{mine}}, {}}));
    CHECK_FALSE(log.check(alice, mvcc::TxnRequest{{}, {}, {RequestOp{foreign}}}));
    CHECK_FALSE(log.check(alice, mvcc::TxnRequest{{mvcc::Compare{.key = "a1"}}, {}, {}}));
    const bool lax = level == CompatLevel::k34;
    CHECK(log.check(alice, mvcc::TxnRequest{{}, {RequestOp{with_old_value}}, {}}).has_value() ==
          lax);
    CHECK(log.check(alice, mvcc::TxnRequest{{}, {RequestOp{nested}}, {}}).has_value() == lax);
  }
}

TEST_CASE("a follower far behind learns of users by the snapshot") {
  SimCluster cluster(11, [](Config& config) {
    config.snapshot_count = 40;
    config.snapshot_catchup_entries = 10;
  });
  const std::string leader = cluster.leader();
  const std::string behind = SimCluster::other({leader});
  secure(cluster[leader]);
  REQUIRE(cluster.run_until_same());
  cluster.wire.isolate(SimCluster::url_of(behind));
  for (int i = 0; i < 100; ++i) {
    REQUIRE(run(cluster[leader], add_user("u" + std::to_string(i))) == "");
  }
  cluster.wire.heal();
  REQUIRE(cluster.run_until_same());
  CHECK(cluster.wire.counts().snapshots_delivered == 1);
  CHECK(users_of(*cluster[behind]) == users_of(*cluster[leader]));
  const auth::AuthInfo user = as(cluster[behind], "u1");
  CHECK(refused(cluster[behind].ask(Op::kPut, SimServer::put_body("k", "v"), user),
                auth::errors::permission_denied()));
}

TEST_CASE(
    "users and roles changed under crashes: all members agree, and nothing answered is lost") {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAPTURE(seed);
    SeededRandom random(seed);
    SimCluster cluster(seed, [](Config& config) { config.snapshot_count = 30; });
    REQUIRE(!cluster.leader().empty());
    secure(cluster[cluster.leader()]);
    for (int round = 0; round < 6; ++round) {
      const std::string leader = cluster.leader();
      std::uint64_t revision = 0;
      for (int i = 0; i < 25; ++i) {
        (void)run(cluster[leader], next_step(random));
        revision = cluster[leader]->auth_store().revision();
      }
      const std::string victim = SimCluster::names().at(random.below(3));
      cluster.crash(victim, random);
      cluster.start(victim);
      // Until there is a leader, only the failed member may know that the last acknowledged change
      // is committed.
      SimServer& next = cluster[cluster.leader()];
      REQUIRE(*next.ask(Op::kAuthUserList, {}, {"root", 1}));
      REQUIRE(cluster.run_until_same());
      for (const std::string& name : SimCluster::names()) {
        CHECK(users_of(*cluster[name]) == users_of(*next));
        CHECK(cluster[name]->auth_store().revision() >= revision);
      }
    }
  }
}
