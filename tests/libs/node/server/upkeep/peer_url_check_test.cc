#include <doctest/doctest.h>

#include <algorithm>

#include "peer_cluster.h"

/// The warning about stored peer URLs that disagree with the flags.
using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;

namespace {

struct Restart {
  PeerCluster cluster{3};
  Config& config = cluster.config("a");

  /// Stops member `a`, whose stored peer URL is `http://a:1`.
  Restart() {
    cluster.settle();
    cluster.stop("a");
    config.listen_peer_urls = {"http://a:1"};
  }
  void advertise(const std::string& url) {
    config.advertise_peer_urls = {url};
    config.advertise_peer_urls_given = true;
  }
  /// Starts `a` again and returns its warnings about peer URLs.
  std::vector<std::string> warnings(bool reachable = true) {
    if (!reachable) cluster.wire.isolate(PeerCluster::url("a"));
    REQUIRE_MESSAGE(cluster.start("a"), cluster.error("a"));
    cluster.world.run_for(std::chrono::seconds(30));
    std::vector<std::string> lines = cluster["a"].logger().lines();
    std::erase_if(lines, [](const std::string& line) { return !has(line, "stored-peer-urls"); });
    return lines;
  }
  static bool has(const std::string& line, const std::string& text) {
    return line.find(text) != std::string::npos;
  }
};

}  // namespace

TEST_CASE_FIXTURE(Restart, "a changed advertised peer URL causes one warning with the procedure") {
  advertise("http://moved:2");
  const auto lines = warnings();
  REQUIRE(lines.size() == 1);
  INFO(lines[0]);
  CHECK(has(lines[0], "http://a:1"));
  CHECK(has(lines[0],
            "etcdctl member update " + id_text(cluster.id("a")) + " --peer-urls=http://moved:2"));
  CHECK(has(lines[0], "docs/guides/membership.md"));
  CHECK(*cluster["a"].put("still", "serving"));
}

TEST_CASE_FIXTURE(Restart,
                  "an unreachable stored peer URL that no listener serves causes a warning") {
  SUBCASE("the port changed") {
    advertise("http://a:1");
    config.listen_peer_urls = {"http://a:2"};
  }
  SUBCASE("the address changed") { config.listen_peer_urls = {"http://10.0.0.2:1"}; }
  const auto lines = warnings(false);
  REQUIRE(lines.size() == 1);
  INFO(lines[0]);
  CHECK(has(lines[0], "http://a:1"));
  CHECK(has(lines[0], config.listen_peer_urls[0]));
  CHECK(has(lines[0], "etcdctl member update"));
}

TEST_CASE_FIXTURE(Restart, "a valid peer URL setup causes no warning") {
  bool reachable = true;
  SUBCASE("the advertised URL is left at its default") {
    config.advertise_peer_urls = Config().advertise_peer_urls;
  }
  SUBCASE("the advertised URL is another name for the stored one") {
    cluster.wire.alias("http://alias:1", "http://a:1");
    advertise("http://alias:1");
  }
  SUBCASE("a proxy on the same host forwards to another port") {
    config.listen_peer_urls = {"http://a:2"};
  }
  SUBCASE("the member is behind NAT and cannot reach its own URL") {
    advertise("http://a:1");
    config.listen_peer_urls = {"http://10.0.0.2:2380"};
    reachable = false;
  }
  CHECK(warnings(reachable).empty());
}

TEST_CASE_FIXTURE(Restart, "a proxy that starts shortly after the member causes no warning") {
  config.listen_peer_urls = {"http://a:2"};
  REQUIRE(cluster.start("a"));
  cluster.wire.serve(PeerCluster::url("a"), nullptr);  // queries to the stored URL fail
  cluster.world.run_for(std::chrono::seconds(3));
  REQUIRE(cluster["a"].logger().contains("published local member"));
  cluster.wire.serve(PeerCluster::url("a"), &*cluster["a"]);
  cluster.world.run_for(std::chrono::seconds(30));
  CHECK_FALSE(cluster["a"].logger().contains("stored-peer-urls"));
}
