#include <doctest/doctest.h>

#include "peer_cluster.h"

using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;

namespace {

/// a and b have acknowledged a write that c lacks. Then all stop, and b starts on an empty disk.
void wipe_a_witness(PeerCluster& cluster) {
  for (const char* name : {"a", "b", "c"}) REQUIRE(cluster[name].run_until_ready());
  REQUIRE(*cluster["c"].put("all", "published"));
  cluster.stop("c");
  REQUIRE(!cluster.leader().empty());
  REQUIRE(*cluster["a"].put("acknowledged", "yes"));
  cluster.kill("a");
  cluster.kill("b");
  cluster.wipe("b");
  REQUIRE(cluster.start("b"));
}

void check_write_survives(PeerCluster& cluster) {
  CHECK(!cluster["c"]->maintenance().status().is_leader);
  cluster.kill("b");
  REQUIRE(cluster.start("a"));
  CHECK(cluster.run_until([&] { return cluster["c"].get("acknowledged") == "yes"; }));
}

}  // namespace

TEST_CASE("a wiped initial member that could not ask its peers at startup exits before it votes") {
  PeerCluster cluster;
  wipe_a_witness(cluster);
  REQUIRE(cluster.start("c"));
  CHECK(cluster.run_until([&] { return !cluster["b"].member().alive(); }));
  check_write_survives(cluster);
  CHECK(!cluster.start("b"));
  CHECK(cluster.error("b").find("--rejoin") != std::string::npos);
}

TEST_CASE("a wiped initial member does not vote after another restart, and logs that once") {
  PeerCluster cluster;
  wipe_a_witness(cluster);
  cluster.stop("b");
  REQUIRE(cluster.start("b"));
  REQUIRE(cluster.start("c"));
  cluster.world.run_for(std::chrono::seconds(20));
  const std::string log = cluster["b"].logger().text();
  CHECK(log.find("has lost data") != std::string::npos);
  CHECK(log.find("has lost data") == log.rfind("has lost data"));
  check_write_survives(cluster);
}

TEST_CASE("an initial member that merely starts late votes") {
  PeerCluster cluster;
  cluster.kill("c");
  cluster.wipe("c");
  REQUIRE(cluster["a"].run_until_ready());
  REQUIRE(*cluster["a"].put("early", "yes"));
  cluster.kill("a");
  cluster.kill("b");
  REQUIRE(cluster.start("c"));
  REQUIRE(cluster.start("a"));
  CHECK(cluster.run_until([&] { return cluster["c"].get("early") == "yes"; }));
}
