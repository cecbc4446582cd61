#include "truss/recovery/rejoin.h"

#include <doctest/doctest.h>

#include "peer_cluster.h"

using namespace truss;
using namespace truss::recovery;
using truss::server::testing::PeerCluster;
using truss::server::testing::WireQueries;

namespace {

/// The membership API of the simulated member `a`. Only `*requests_left` requests succeed.
class SimMembershipClient final : public MembershipClient {
 public:
  SimMembershipClient(PeerCluster& cluster, int& requests_left)
      : cluster_(cluster), requests_left_(requests_left) {}

  Result<std::vector<client::Member>> members() override {
    TRUSS_TRY(admit());
    std::vector<client::Member> out;
    const auto members = cluster_["a"]->members();
    for (const cluster::Member& m : *members) {
      out.push_back({m.id.value(), m.name, m.peer_urls, m.client_urls, m.is_learner});
    }
    return out;
  }
  Result<> add_learner(const std::vector<std::string>& peer_urls) override {
    TRUSS_TRY(admit());
    CHECK(peer_urls == std::vector{PeerCluster::url("c")});
    return cluster_.add("a", "c", true).map([](const auto&) {});
  }
  Result<> remove(std::uint64_t id) override {
    TRUSS_TRY(admit());
    return cluster_.remove("a", raft::NodeId(id)).map([](const auto&) {});
  }
  Result<> promote(std::uint64_t id) override {
    TRUSS_TRY(admit());
    return cluster_.promote("a", raft::NodeId(id)).map([](const auto&) {});
  }

 private:
  Result<> admit() {
    if (requests_left_-- > 0) return {};
    return fail(Code::kPermissionDenied, "permission denied");
  }

  PeerCluster& cluster_;
  int& requests_left_;
};

/// A cluster of a, b and c in which c has lost its disk.
struct WipedMember {
  WipedMember() {
    for (const char* name : {"a", "b", "c"}) REQUIRE(cluster[name].run_until_ready());
    REQUIRE(*cluster["a"].put("kept", "value"));
    cluster.settle();
    old_id = cluster.id("c");
    cluster.kill("c");
    cluster.wipe("c");
  }

  Rejoin make_rejoin() {
    const auto connect = [this](const std::string&, cluster::ClusterId) {
      return std::make_unique<SimMembershipClient>(cluster, requests_left);
    };
    const auto sleep = [this](Duration time) {
      cluster.world.run_for(time);
      return --sleeps_left > 0;
    };
    return Rejoin(cluster.config("c"), {cluster.disk("c"), cluster.world.clock(), logger, queries,
                                        *executor, connect, sleep});
  }

  void check_rejoins() {
    Rejoin rejoin = make_rejoin();
    const Result<> prepared = rejoin.prepare();
    REQUIRE_MESSAGE(prepared, (prepared ? "" : prepared.error().message));
    REQUIRE_MESSAGE(cluster.start("c"), cluster.error("c"));
    rejoin.promote(*cluster["c"]);
    const auto members = cluster["a"]->members();
    CHECK(members->size() == 3);
    for (const cluster::Member& member : *members) {
      CHECK(member.id != old_id);
      CHECK_FALSE(member.is_learner);
    }
    CHECK(cluster.run_until([&] { return cluster["c"].get("kept") == "value"; }));
  }

  PeerCluster cluster;
  raft::NodeId old_id;
  int requests_left = 1000;
  int sleeps_left = 1000;
  truss::testing::MemoryLogger logger;
  WireQueries queries{cluster.wire, PeerCluster::url("c")};
  std::unique_ptr<Executor> executor = cluster.world.make_executor("rejoin");
};

}  // namespace

TEST_CASE_FIXTURE(WipedMember, "a wiped member rejoins as a voter with a new ID") {
  check_rejoins();
}

TEST_CASE("a rejoin that fails at any request is finished after a power failure and a restart") {
  for (int successful = 0; successful < 4; ++successful) {
    CAPTURE(successful);
    WipedMember wiped;
    wiped.requests_left = successful;
    REQUIRE_FALSE(wiped.make_rejoin().prepare());
    wiped.cluster.power_off("c");
    wiped.requests_left = 1000;
    wiped.check_rejoins();
  }
}

TEST_CASE_FIXTURE(WipedMember, "a member that an operator removed does not add itself again") {
  REQUIRE(!cluster.leader().empty());
  REQUIRE(cluster.remove("a", old_id));
  cluster.settle();
  CHECK(make_rejoin().prepare());
  CHECK(cluster["a"]->members()->size() == 2);
}
