#include <doctest/doctest.h>

#include <cerrno>

#include "peer_cluster.h"

/// A server holds no callback after stop(), because its owner then frees what the callbacks use.
namespace truss::server::testing {
namespace {

using namespace std::chrono_literals;

class OpenCallbacks {
 public:
  auto make() const {
    return [token = token_](const auto& /*response*/) {};
  }
  auto count() const { return token_.use_count() - 1; }

 private:
  const std::shared_ptr<int> token_ = std::make_shared<int>();
};

TEST_CASE("a stop ends a defragmentation that waits for a snapshot transfer") {
  using truss::testing::SimFault;
  PeerCluster cluster(1);
  SimServer& member = cluster[cluster.leader()];
  REQUIRE(member.put("key", "old").value());
  const auto snapshot = member->maintenance().open_snapshot().value();
  REQUIRE(member.put("key", "new").value());
  cluster.disk("a").inject([](const truss::testing::SimOp& op) {
    const bool copies = op.kind == truss::testing::OpKind::kWrite && op.path.ends_with(".tmp.0");
    return copies ? std::optional(SimFault::error(ENOSPC)) : std::nullopt;
  });
  const OpenCallbacks open;
  for (int request = 0; request < 2; ++request) {
    member->maintenance().defragment(open.make());
    cluster.world.run_for(5s);
  }
  REQUIRE(open.count() == 2);
  member->stop();
  CHECK(open.count() == 0);
}

TEST_CASE("a stop ends the requests that wait for a quorum, also for an expired lease") {
  for (const bool at_leader : {true, false}) {
    CAPTURE(at_leader);
    PeerCluster cluster(2);
    SimServer& leader = cluster[cluster.leader()];
    SimServer& follower = cluster[cluster.follower()];
    SimServer& member = at_leader ? leader : follower;
    REQUIRE(cluster.await<ApplyResponse>(
        [&](auto done) { member->leases().grant(1, 5, std::move(done)); }));
    cluster.world.run_for(4900ms);
    follower.hang_disk(true);
    cluster.world.run_for(700ms);
    const OpenCallbacks open;
    member->leases().renew(1, open.make());
    member->leases().grant(2, 5, open.make());
    member->kv().propose(Op::kPut, SimServer::put_body("key", "value"), open.make());
    cluster.world.run_for(100ms);
    REQUIRE(open.count() == 3);
    member->leases().time_to_live(1, true, open.make());
    member->kv().linearizable_read_notify(open.make());
    member->maintenance().hash(open.make());
    member->maintenance().hash_kv(0, open.make());
    member->maintenance().raft_status(open.make());
    member->stop();
    CHECK(open.count() == 0);
  }
}

}  // namespace
}  // namespace truss::server::testing
