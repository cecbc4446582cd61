#include <doctest/doctest.h>

#include "peer_cluster.h"

using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;

namespace {

/// Lets the cluster settle, with a member of another cluster running at the host name `typo`.
void misspell_a_host(PeerCluster& cluster) {
  cluster.wire.fake(PeerCluster::url("typo"), FakePeer{});
  REQUIRE(cluster["a"].run_until_ready());
  cluster.settle();
}

}  // namespace

TEST_CASE("a second voter at a wrong URL is refused, unless the request is repeated soon") {
  PeerCluster cluster(1);
  misspell_a_host(cluster);
  const auto first = cluster.add("a", "typo");
  REQUIRE(!first);
  CHECK(first.error().code == Code::kFailedPrecondition);
  CHECK(*cluster["a"].put("writes", "go on"));
  cluster.world.run_for(std::chrono::minutes(11));
  CHECK(!cluster.add("a", "typo"));
  CHECK(cluster.add("a", "typo"));
}

TEST_CASE("a new member's URL is not probed") {
  SUBCASE("if it is a learner") {
    PeerCluster cluster(1);
    misspell_a_host(cluster);
    CHECK(cluster.add("a", "typo", true));
  }
  SUBCASE("if the cluster has a quorum without it") {
    PeerCluster cluster(3);
    misspell_a_host(cluster);
    CHECK(cluster.add("a", "typo"));
  }
  SUBCASE("without strict checks") {
    PeerCluster cluster(1, [](Config& config) { config.strict_reconfig_check = false; });
    misspell_a_host(cluster);
    CHECK(cluster.add("a", "typo"));
  }
}
