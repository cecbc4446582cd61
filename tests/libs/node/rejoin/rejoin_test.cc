#include "truss/rejoin/rejoin.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "peer_cluster.h"
#include "truss/recovery/lost_data.h"

using namespace truss;
using namespace truss::rejoin;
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
  Result<> add(const std::vector<std::string>& peer_urls, bool learner) override {
    TRUSS_TRY(admit());
    return cluster_
        .await<server::ApplyResponse>(
            [&](auto done) { cluster_["a"]->cluster().add(peer_urls, learner, std::move(done)); })
        .transform([](const auto&) {});
  }
  Result<> remove(std::uint64_t id) override {
    TRUSS_TRY(admit());
    return cluster_.remove("a", raft::NodeId(id)).transform([](const auto&) {});
  }
  Result<> promote(std::uint64_t id) override {
    TRUSS_TRY(admit());
    return cluster_.promote("a", raft::NodeId(id)).transform([](const auto&) {});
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
  explicit WipedMember(std::size_t size = 3, std::function<void(server::Config&)> change = nullptr,
                       const std::string& never_runs = "")
      : cluster(size, std::move(change)), flags(cluster.config("c")) {
    if (!never_runs.empty()) cluster.kill(never_runs);
    for (const char* name : {"a", "b", "c"}) REQUIRE(cluster[name].run_until_ready());
    REQUIRE(*cluster["a"].put("kept", "value"));
    cluster.settle();
    old_id = cluster.id("c");
    wipe();
  }

  void wipe() {
    cluster.kill("c");
    cluster.wipe("c");
  }

  /// Starts from the flags again, as a new process does.
  Result<> prepare() {
    cluster.config("c") = flags;
    return make_rejoin().prepare();
  }

  /// Starts c while it reaches no other member, so that it bootstraps.
  void start_before_the_others() {
    cluster.wire.isolate(PeerCluster::url("c"));
    REQUIRE(prepare());
    REQUIRE(cluster.start("c"));
    cluster.settle();
    cluster.wire.heal();
  }

  void check_refused(const std::string& reason) {
    const std::size_t before = cluster["a"]->members()->size();
    const Result<> prepared = prepare();
    REQUIRE_FALSE(prepared);
    CHECK_MESSAGE(prepared.error().message.find(reason) != std::string::npos,
                  prepared.error().message);
    CHECK(cluster["a"]->members()->size() == before);
    CHECK_FALSE(exists(cluster.disk("c"), "/data"));
  }

  Rejoin make_rejoin() {
    const auto connect = [this](const std::vector<std::string>&, cluster::ClusterId) {
      return std::make_unique<SimMembershipClient>(cluster, requests_left);
    };
    const auto sleep = [this](Duration time) {
      cluster.world.run_for(time);
      return --sleeps_left > 0;
    };
    return Rejoin(cluster.config("c"), {cluster.disk("c"), cluster.world.clock(), logger, queries,
                                        *executor, connect, sleep});
  }

  void check_rejoins(std::size_t added_members = 0) {
    const Result<> prepared = prepare();
    REQUIRE_MESSAGE(prepared, (prepared ? "" : prepared.error().message));
    REQUIRE_MESSAGE(cluster.start("c"), cluster.error("c"));
    CHECK(make_rejoin().finish(*cluster["c"]));
    const auto members = cluster["a"]->members();
    CHECK(members->size() == 3 + added_members);
    for (const cluster::Member& member : *members) {
      CHECK(member.id != old_id);
      CHECK(member.is_learner == (member.peer_urls.front() == PeerCluster::url("standby")));
    }
    CHECK(cluster.run_until([&] { return cluster["c"].get("kept") == "value"; }));
  }

  PeerCluster cluster;
  server::Config flags;  ///< of c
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
    REQUIRE_FALSE(wiped.prepare());
    wiped.cluster.power_off("c");
    wiped.requests_left = 1000;
    wiped.check_rejoins();
  }
}

TEST_CASE_FIXTURE(WipedMember, "a member that an operator removed does not add itself again") {
  REQUIRE(!cluster.leader().empty());
  REQUIRE(cluster.remove("a", old_id));
  cluster.settle();
  check_refused("etcdctl member add");
}

TEST_CASE_FIXTURE(WipedMember,
                  "a member rejoins although its flags no longer yield the cluster ID") {
  SUBCASE("a longer --initial-cluster") { flags.initial_cluster["d"] = {PeerCluster::url("d")}; }
  SUBCASE("another token, as after a restore") { flags.initial_cluster_token = "old"; }
  check_rejoins();
}

TEST_CASE_FIXTURE(WipedMember, "a member rejoins from a new address") {
  const std::vector<std::string> moved = {"http://moved:1"};
  cluster.wire.alias(moved[0], PeerCluster::url("c"));
  flags.advertise_peer_urls = moved;
  flags.advertise_peer_urls_given = true;
  SUBCASE("that --initial-cluster has") { flags.initial_cluster["c"] = moved; }
  SUBCASE("that --initial-cluster lacks") {}
  check_rejoins();
  const auto members = cluster["a"]->members();
  CHECK(std::ranges::count(*members, moved, &cluster::Member::peer_urls) == 1);
}

TEST_CASE_FIXTURE(WipedMember,
                  "a member that started before the others rejoins at its next start") {
  SUBCASE("after its first loss") {
    start_before_the_others();
    REQUIRE(cluster.run_until([&] { return !cluster["c"].member().alive(); }));
  }
  SUBCASE("after a second loss") {
    check_rejoins();
    cluster.settle();
    old_id = cluster.id("c");
    wipe();
    start_before_the_others();
    cluster.settle();
  }
  cluster.power_off("c");
  check_rejoins();
  CHECK(exists(cluster.disk("c"), "/data/member/db.discarded"));
}

TEST_CASE_FIXTURE(WipedMember, "a member that bootstrapped with another cluster ID notices it") {
  flags.initial_cluster_token = "old";
  start_before_the_others();
  REQUIRE_FALSE(make_rejoin().finish(*cluster["c"]));
  cluster.power_off("c");
  check_rejoins();
}

TEST_CASE_FIXTURE(WipedMember, "a member that is configured to join waits for the others") {
  flags.new_cluster = false;
  cluster.wire.isolate(PeerCluster::url("c"));
  cluster.wire.after(std::chrono::seconds(20), [&] { cluster.wire.heal(); });
  check_rejoins();
}

TEST_CASE_FIXTURE(WipedMember, "a member that an operator has added again joins with that ID") {
  REQUIRE(!cluster.leader().empty());
  REQUIRE(cluster.remove("a", old_id));
  cluster.settle();
  REQUIRE(cluster.add("a", "c"));
  cluster.settle();
  requests_left = 0;
  check_rejoins();
}

TEST_CASE_FIXTURE(WipedMember, "the old identity stays if the member could not return") {
  REQUIRE(!cluster.leader().empty());
  cluster.settle();
  SUBCASE("the member's level is too low") {
    flags.compat = cluster::CompatLevel::k35;
    check_refused("--compat");
  }
  SUBCASE("its URL is that of another member") {
    flags.advertise_peer_urls = {PeerCluster::url("c"), PeerCluster::url("b")};
    flags.advertise_peer_urls_given = true;
    cluster.kill("b");
    check_refused("match two members");
  }
  SUBCASE("its ports cannot be bound") {
    CHECK_FALSE(make_rejoin().prepare([]() -> Result<> { return fail(Code::kUnknown, "in use"); }));
    CHECK(cluster["a"]->members()->size() == 3);
  }
}

TEST_CASE_FIXTURE(WipedMember, "--force-new-cluster keeps a directory that is marked wiped") {
  start_before_the_others();
  REQUIRE(cluster.run_until([&] { return !cluster["c"].member().alive(); }));
  cluster.power_off("c");
  flags.force_new_cluster = true;
  REQUIRE(prepare());
  CHECK(exists(cluster.disk("c"), "/data/member/snap/db"));
  REQUIRE_MESSAGE(cluster.start("c"), cluster.error("c"));
  CHECK(cluster.id("c") == old_id);
}

// The leader of a restored cluster would take bootstrap entries for its restored snapshot.
TEST_CASE("an initial member that has never run joins a running cluster with an empty log") {
  PeerCluster cluster;
  const raft::NodeId id = cluster.id("c");
  cluster.kill("c");
  cluster.wipe("c");
  REQUIRE(cluster["a"].run_until_ready());
  REQUIRE(*cluster["a"].put("kept", "value"));
  cluster.settle();
  truss::testing::MemoryLogger logger;
  WireQueries queries(cluster.wire, PeerCluster::url("c"));
  const auto executor = cluster.world.make_executor("rejoin");
  const auto sleep = [](Duration) { return true; };
  Rejoin rejoin(cluster.config("c"),
                {cluster.disk("c"), cluster.world.clock(), logger, queries, *executor, {}, sleep});
  REQUIRE(rejoin.prepare());
  CHECK_FALSE(cluster.config("c").new_cluster);
  REQUIRE_MESSAGE(cluster.start("c"), cluster.error("c"));
  CHECK(cluster.id("c") == id);
  CHECK(cluster.run_until([&] { return cluster["c"].get("kept") == "value"; }));
}

TEST_CASE_FIXTURE(WipedMember, "a voter rejoins although another member has the learner slot") {
  SUBCASE("from the start") {
    check_rejoins();
    cluster.settle();
    REQUIRE(cluster.add("a", "standby", true));
    old_id = cluster.id("c");
    wipe();
  }
  SUBCASE("since the old identity was removed") {
    cluster.settle();
    requests_left = 2;
    REQUIRE_FALSE(prepare());
    REQUIRE(cluster["a"]->members()->size() == 2);
    requests_left = 1000;
    REQUIRE(cluster.add("a", "standby", true));
  }
  check_rejoins(1);
}

TEST_CASE_FIXTURE(WipedMember, "a rejoin and the addition of a voter do not block each other") {
  requests_left = 2;
  cluster.settle();
  REQUIRE_FALSE(prepare());
  REQUIRE(cluster["a"]->members()->size() == 2);
  cluster.settle();
  REQUIRE(cluster.add("a", "d"));
  const auto outdated_flag = [&](server::Config& config) {
    config.initial_cluster = flags.initial_cluster;
    config.initial_cluster["d"] = {PeerCluster::url("d")};
  };
  REQUIRE_MESSAGE(cluster.join("d", outdated_flag), cluster.error("d"));
  requests_left = 1000;
  check_rejoins(1);
}

TEST_CASE("at level 3.4, the old identity stays while another voter is down") {
  WipedMember wiped(5, [](server::Config& config) { config.compat = cluster::CompatLevel::k34; });
  wiped.cluster.kill("e");
  wiped.check_refused("only 3 of the 4");
}

TEST_CASE("a rejoin does not wait for a silent voter that it does not need") {
  WipedMember wiped(5);
  PeerCluster& cluster = wiped.cluster;
  REQUIRE(!cluster.leader().empty());
  cluster.settle();
  cluster.wire.connects = [](const std::string& from, const std::string& to, bool) {
    return from != PeerCluster::url("c") || to != PeerCluster::url("e");
  };
  const MonoTime start = cluster.world.clock().now();
  REQUIRE(wiped.prepare());
  CHECK(cluster.world.clock().now() - start < std::chrono::seconds(3));  // a query's timeout
}

TEST_CASE("the first response does not decide a rejoin, because it may be another cluster's") {
  WipedMember wiped(5);
  PeerCluster& cluster = wiped.cluster;
  cluster.kill("e");
  REQUIRE(!cluster.leader().empty());
  cluster.settle();
  server::testing::FakePeer founder;
  founder.version.server = founder.version.cluster = "3.5.0";
  cluster.wire.fake(PeerCluster::url("e"), founder);
  cluster.wire.query_delay = [](const std::string&, const std::string& to) {
    return std::chrono::milliseconds(to == PeerCluster::url("e") ? 0 : 20);
  };
  wiped.flags.compat = cluster::CompatLevel::k35;
  wiped.check_refused("--compat");
}

TEST_CASE_FIXTURE(WipedMember, "a rejoin syncs the directory that a killed attempt has created") {
  REQUIRE(cluster.disk("c").make_dir("/data", 0700));
  requests_left = 2;
  REQUIRE_FALSE(prepare());
  cluster.power_off("c");
  CHECK(exists(cluster.disk("c"), "/data/member/rejoin-as-voter"));
}

TEST_CASE("the rules of level 3.4 do not apply merely because the cluster has no version yet") {
  WipedMember wiped(5, nullptr, "e");
  wiped.check_rejoins(2);
}
