#include <doctest/doctest.h>

#include "name_server.h"
#include "truss/discovery/srv_cluster.h"

namespace truss::discovery {
namespace {

using testing::NameServer;

TEST_CASE("records are ordered by priority, then randomly by weight") {
  const NameServer server(
      {{"_x._tcp.example.test", {{"late", 1, 20, 0}, {"heavy", 2, 10, 90}, {"light", 3, 10, 10}}}});
  SeededRandom random(1);
  SrvLookup lookup(random, server.address());
  int heavy_first = 0;
  for (int i = 0; i < 200; ++i) {
    const auto records = lookup.look_up("x", "example.test");
    REQUIRE(records.has_value());
    REQUIRE(records->size() == 3);
    CHECK(records->back().target == "late");
    heavy_first += records->front().target == "heavy" ? 1 : 0;
  }
  CHECK(heavy_first > 150);
  CHECK(heavy_first < 200);
}

TEST_CASE("a name without records is reported as an error") {
  const NameServer server({});
  SeededRandom random(1);
  SrvLookup lookup(random, server.address());
  const auto none = lookup.look_up("etcd-server", "example.test");
  REQUIRE_FALSE(none.has_value());
  CHECK(none.error().message == "lookup _etcd-server._tcp.example.test: no such host");
}

TEST_CASE("SRV records give the initial cluster, and the local member keeps its name") {
  const NameServer server(
      {{"_etcd-server._tcp.example.test",
        {{"localhost", 2380, 0, 0}, {"localhost", 2480, 1, 0}, {"localhost", 2580, 2, 0}}}});
  SeededRandom random(1);
  SrvLookup lookup(random, server.address());
  const auto cluster =
      initial_cluster_by_srv(lookup, "example.test", "", "me", {"http://127.0.0.1:2480"});
  REQUIRE(cluster.has_value());
  CHECK(*cluster == "0=http://localhost:2380,me=http://localhost:2480,1=http://localhost:2580");
}

TEST_CASE("a member that is missing from the records or uses another scheme gets an error") {
  const NameServer server({{"_etcd-server-prod._tcp.example.test", {{"localhost", 2380, 0, 0}}}});
  SeededRandom random(1);
  SrvLookup lookup(random, server.address());
  const auto stranger =
      initial_cluster_by_srv(lookup, "example.test", "prod", "me", {"http://127.0.0.1:1"});
  REQUIRE_FALSE(stranger.has_value());
  CHECK(
      stranger.error().message.starts_with("cannot find local etcd member \"me\" in SRV records"));
  const auto secure =
      initial_cluster_by_srv(lookup, "example.test", "prod", "me", {"https://127.0.0.1:2380"});
  REQUIRE_FALSE(secure.has_value());
  CHECK(secure.error().message.find("scheme mismatch") != std::string::npos);
}

TEST_CASE("client endpoints with TLS come first") {
  const NameServer server({{"_etcd-client._tcp.example.test", {{"a.example.test", 2379, 0, 0}}},
                           {"_etcd-client-ssl._tcp.example.test", {{"b.example.test", 1, 5, 7}}}});
  SeededRandom random(1);
  SrvLookup lookup(random, server.address());
  const auto found = client_endpoints_by_srv(lookup, "example.test", "");
  REQUIRE(found.has_value());
  REQUIRE(found->size() == 2);
  CHECK(found->at(0).url == "https://b.example.test:1");
  CHECK(found->at(0).record.weight == 7);
  CHECK(found->at(1).url == "http://a.example.test:2379");
}

}  // namespace
}  // namespace truss::discovery
