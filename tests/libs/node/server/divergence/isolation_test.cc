#include <doctest/doctest.h>

#include <cerrno>

#include "consensus/lost_data/lost_data_machine.h"
#include "divergence_tools.h"
#include "lost_data_tools.h"
#include "truss/common/file_writes.h"
#include "truss/extensions/divergence.h"
#include "truss/mvcc/txn.h"

/// A member whose data differs from an identical majority stops serving, and no other member does.
namespace truss::server::testing::divergence {
namespace {

using namespace std::chrono_literals;

/// Several comparisons end within this time.
constexpr Duration kComparisons = 40s;

void snapshot_early(Config& config) { config.snapshot_count = config.snapshot_catchup_entries = 5; }

std::optional<Duration> drop_transfers(const std::string&, const std::string&,
                                       const raft::Message& m) {
  return m.type == raft::MessageType::kTimeoutNow ? std::nullopt : std::optional<Duration>(1ms);
}

/// A cluster with the key `k`, whose value a test can change on single members.
struct Diverging {
  explicit Diverging(std::size_t size = 3, std::function<void(Config&)> change = nullptr)
      : cluster(size, std::move(change)) {
    revision = put(cluster, "k", "right");
    cluster.settle();
    leader = cluster.leader();
    for (std::size_t i = 0; i < size; ++i) {
      const std::string name(1, static_cast<char>('a' + i));
      if (name != leader) followers.push_back(name);
    }
    wrong = followers.front();
  }

  void falsify(const std::string& name, const std::string& text = "wrong") {
    edit(cluster, name, {revision, "k", text});
  }
  bool has_marker(const std::string& name) {
    return exists(cluster.disk(name), cluster.config(name).dir().divergent());
  }
  bool turns_away(const std::string& name) {
    const ServingStatus status = cluster[name]->maintenance().status().serving;
    return status.state == ServingState::kNotServing && is_isolated(status);
  }
  bool becomes_isolated(const std::string& name) {
    return cluster.run_until([&] { return turns_away(name) && has_marker(name); });
  }
  bool serves_again(const std::string& name) {
    return cluster.run_until([&] {
      return cluster[name]->serving_state() == ServingState::kServing && !has_marker(name);
    });
  }
  void isolate_wrong() {
    falsify(wrong);
    REQUIRE(becomes_isolated(wrong));
  }
  bool has_alarm() { return !cluster[cluster.leader()]->maintenance().alarms().empty(); }
  /// Returns the names of the running members that are isolated after several comparisons.
  std::string isolated_later() {
    cluster.world.run_for(kComparisons);
    std::string names;
    for (const std::string name : {"a", "b", "c", "d", "e"}) {
      if (cluster.runs(name) && (turns_away(name) || has_marker(name))) names += name;
    }
    return names;
  }
  /// Makes `name` replicate, but respond to no query.
  void silence(const std::string& name) {
    cluster.wire.connects = [name](const std::string&, const std::string& to, bool) {
      return to != PeerCluster::url(name);
    };
  }
  std::string ask(const std::string& name, const char* extension, const std::string& body) {
    const auto send = [&](auto done) {
      cluster[name]->for_peers().call_extension({cluster[name]->cluster_id(), extension, body},
                                                std::move(done));
    };
    return cluster.await<std::string>(send).value();
  }
  std::uint64_t new_serial(const std::string& name) {
    return DataReport::decode(ask(name, kDataReportExtension, "")).value().serial;
  }
  void tell(const std::string& name, const DataVerdict& verdict) {
    ask(name, kDataVerdictExtension, verdict.encode());
    cluster.world.run_for(10ms);
  }
  bool donates(const std::string& name) {
    const std::string response = ask(name, kDatabaseExtension, encode(DatabaseRequest{}));
    return decode_database_response(response).value().state.has_value();
  }

  PeerCluster cluster;
  std::int64_t revision = 0;
  std::string leader;
  std::vector<std::string> followers;
  std::string wrong;
};

TEST_CASE("isolation: a follower that differs stops serving and donating, but still replicates") {
  Diverging d(3, [](Config& config) { config.turn_clients_away = false; });
  CHECK(d.isolated_later().empty());
  CHECK(d.donates(d.wrong));
  d.isolate_wrong();
  CHECK(d.isolated_later() == d.wrong);
  CHECK_FALSE(d.has_alarm());
  CHECK_FALSE(d.donates(d.wrong));
  CHECK(d.donates(d.leader));
  CHECK(has_logged(d.cluster, d.wrong, "start it with --rejoin"));
  CHECK(d.cluster[d.wrong].get("k") == "wrong");

  d.cluster.kill(d.followers.back());
  put(d.cluster, "later", "v");
  CHECK(d.isolated_later() == d.wrong);
  CHECK(d.cluster[d.wrong].get("later") == "v");
}

TEST_CASE("isolation: it survives a power failure, and needs no quorum") {
  Diverging d;
  d.isolate_wrong();
  for (const char* name : {"a", "b", "c"}) d.cluster.power_off(name);
  REQUIRE(d.cluster.start(d.wrong));
  CHECK(d.turns_away(d.wrong));
  CHECK(d.isolated_later() == d.wrong);
  CHECK_FALSE(d.donates(d.wrong));
}

TEST_CASE("isolation: a marker that cannot be written is written after a later comparison") {
  Diverging d;
  d.falsify(d.wrong);
  d.cluster.disk(d.wrong).inject([](const truss::testing::SimOp& op) {
    const bool fails = is_point(op.kind) && op.path.find("divergent") != std::string::npos;
    return fails ? std::optional(truss::testing::SimFault::error(ENOSPC)) : std::nullopt;
  });
  CHECK(d.isolated_later() == d.wrong);
  CHECK_FALSE(d.has_marker(d.wrong));
  d.cluster.disk(d.wrong).inject(nullptr);
  CHECK(d.becomes_isolated(d.wrong));
}

TEST_CASE("isolation: the member votes, but never leads") {
  Diverging d;
  d.isolate_wrong();
  const raft::NodeId id = d.cluster.id(d.wrong);
  bool has_campaigned = false;
  d.cluster.wire.tap = [&](const raft::Message& m) {
    has_campaigned |= m.from == id && asks_vote(m);
  };
  CHECK_FALSE(d.cluster.await<void>(
      [&](auto done) { d.cluster[d.leader]->cluster().move_leader(id, std::move(done)); }));
  d.cluster.kill(d.leader);
  const std::string other = d.followers.back();
  CHECK(d.cluster.run_until([&] { return d.cluster[other]->maintenance().status().is_leader; }));
  put(d.cluster, "later", "v");
  d.cluster.kill(other);
  d.cluster.world.run_for(kComparisons);
  CHECK_FALSE(has_campaigned);
  d.cluster.wire.tap = nullptr;
}

TEST_CASE("isolation: a leader that differs notices it, and gives up leadership") {
  Diverging d;
  add_stray_key(d.cluster, d.leader);
  compact(d.cluster);
  SUBCASE("by a transfer") {}
  SUBCASE("even if no transfer succeeds") { d.cluster.wire.route = drop_transfers; }
  REQUIRE(d.becomes_isolated(d.leader));
  d.cluster.world.run_for(3s);
  CHECK_FALSE(d.cluster[d.leader]->maintenance().status().is_leader);
  CHECK(d.isolated_later() == d.leader);
  put(d.cluster, "later", "v");
}

TEST_CASE("isolation: a leader sends no snapshot while it hands over") {
  Diverging d(3, snapshot_early);
  const std::string behind = d.followers.back();
  d.cluster.stop(behind);
  for (int i = 0; i < 30; ++i) put(d.cluster, "k", std::to_string(i));
  d.cluster.settle();
  d.cluster.wire.route = drop_transfers;
  d.tell(d.leader, {d.cluster.id(d.leader), d.new_serial(d.leader), true, d.revision});
  REQUIRE(d.cluster.start(behind));
  d.cluster.world.run_for(1500ms);
  CHECK(has_logged(d.cluster, d.leader, "failed to send a snapshot"));
  CHECK(d.cluster.wire.counts().snapshots_begun == 0);
  CHECK(d.cluster[behind].run_until_ready());
}

TEST_CASE("isolation: a member with another revision differs, even in an idle cluster") {
  Diverging d;
  std::string odd = d.wrong;
  bool is_ahead = true;
  SUBCASE("a follower that is ahead") {}
  SUBCASE("a follower that is behind") { is_ahead = false; }
  SUBCASE("a leader that is ahead") { odd = d.leader; }
  SUBCASE("a leader that is behind") { odd = d.leader, is_ahead = false; }
  for (const char* name : {"a", "b", "c"}) {
    if ((name == odd) != is_ahead) continue;
    REQUIRE(mvcc::apply_put(d.cluster[name]->store(), {.key = "extra", .value = "v"}));
  }
  CHECK(d.isolated_later() == odd);
  CHECK_FALSE(d.has_alarm());
}

TEST_CASE("isolation: it ends when the member agrees again, and can begin a second time") {
  Diverging d;
  d.isolate_wrong();
  SUBCASE("after an edit of its database") { d.falsify(d.wrong, "right"); }
  SUBCASE("after a write that replaces the value") {
    put(d.cluster, "other", "v");
    put(d.cluster, "k", "new");
  }
  REQUIRE(d.serves_again(d.wrong));
  CHECK(d.donates(d.wrong));
  CHECK(d.isolated_later().empty());

  edit(d.cluster, d.wrong, {put(d.cluster, "second", "right"), "second", "wrong"});
  CHECK(d.becomes_isolated(d.wrong));
}

TEST_CASE("isolation: a snapshot from the leader ends it without a comparison") {
  Diverging d(3, snapshot_early);
  d.isolate_wrong();
  d.cluster.stop(d.wrong);
  for (int i = 0; i < 30; ++i) put(d.cluster, "k", std::to_string(i));
  compact(d.cluster);
  d.cluster.settle();
  d.cluster[d.leader].upkeep_thread().hang(true);
  REQUIRE(d.cluster.start(d.wrong));
  CHECK(d.serves_again(d.wrong));
  CHECK(has_logged(d.cluster, d.wrong, "a snapshot from the leader has replaced its database"));
  d.cluster[d.leader].upkeep_thread().hang(false);
}

TEST_CASE("isolation: a marker counts only for the member and the data that it describes") {
  Diverging d;
  d.isolate_wrong();
  const auto restart_with_marker = [&](const std::string& name, const std::string& text) {
    d.cluster.stop(name);
    REQUIRE(replace_file(d.cluster.disk(name), d.cluster.config(name).dir().divergent(), text));
    REQUIRE(d.cluster.start(name));
  };
  SUBCASE("an incomplete marker counts") {
    restart_with_marker(d.wrong, "");
    CHECK(d.turns_away(d.wrong));
  }
  SUBCASE("another member's marker does not") {
    const std::string path = d.cluster.config(d.wrong).dir().divergent();
    restart_with_marker(d.leader, read_file(d.cluster.disk(d.wrong), path, 100).value());
    CHECK_FALSE(d.turns_away(d.leader));
    CHECK_FALSE(d.has_marker(d.leader));
  }
  SUBCASE("a restore voids it") {
    d.cluster.settle();
    restore(d.cluster, {d.wrong});
    REQUIRE_MESSAGE(d.cluster.start(d.wrong), d.cluster.error(d.wrong));
    CHECK_FALSE(d.has_marker(d.wrong));
  }
  SUBCASE("--force-new-cluster chooses the member's data") {
    for (const char* name : {"a", "b", "c"}) d.cluster.stop(name);
    d.cluster.config(d.wrong).force_new_cluster = true;
    start_until_ready(d.cluster, d.wrong);
    CHECK(d.isolated_later().empty());
    put(d.cluster, "later", "v");
  }
}

TEST_CASE("isolation: a new member receives the leader's database, which may differ from the log") {
  Diverging d;
  SUBCASE("all voters differ from the log") {
    for (const char* name : {"a", "b", "c"}) d.falsify(name, "chosen");
  }
  SUBCASE("a cluster without an identical majority is forced from one member") {
    d.falsify(d.followers.back(), "third");
    d.falsify(d.wrong, "chosen");
    REQUIRE(d.cluster.run_until([&] { return d.has_alarm(); }));
    for (const char* name : {"a", "b", "c"}) d.cluster.stop(name);
    d.cluster.config(d.wrong).force_new_cluster = true;
    start_until_ready(d.cluster, d.wrong);
    std::string disarm;
    PbWriter writer(disarm);
    writer.put_varint(1, 2);  // DEACTIVATE
    writer.put_varint(3, 2);  // CORRUPT
    REQUIRE(*d.cluster[d.wrong].ask(Op::kAlarm, disarm));
  }
  d.cluster.world.run_for(kComparisons);
  REQUIRE(d.cluster.add(d.cluster.leader(), "d"));
  REQUIRE_MESSAGE(d.cluster.join("d"), d.cluster.error("d"));
  REQUIRE(d.cluster["d"].run_until_ready());
  CHECK(d.cluster["d"].get("k") == "chosen");
  CHECK(d.isolated_later().empty());
  CHECK_FALSE(d.has_alarm());
}

TEST_CASE("isolation: an outdated verdict, or one from another member, changes nothing") {
  Diverging d;
  d.cluster[d.leader].upkeep_thread().hang(true);
  d.cluster.settle();
  const raft::NodeId leader = d.cluster.id(d.leader);
  const std::uint64_t outdated = d.new_serial(d.wrong);
  const std::uint64_t latest = d.new_serial(d.wrong);
  d.tell(d.wrong, {leader, outdated, true, d.revision});
  d.tell(d.wrong, {d.cluster.id(d.followers.back()), latest, true, d.revision});
  CHECK_FALSE(d.has_marker(d.wrong));
  d.tell(d.wrong, {leader, latest, true, d.revision});
  CHECK(d.has_marker(d.wrong));

  d.tell(d.wrong, {leader, latest, false, d.revision});
  d.tell(d.wrong, {leader, d.new_serial(d.wrong), false, d.revision - 1});
  CHECK(d.has_marker(d.wrong));
  d.tell(d.wrong, {leader, d.new_serial(d.wrong), false, d.revision});
  CHECK_FALSE(d.has_marker(d.wrong));
  d.cluster[d.leader].upkeep_thread().hang(false);
}

TEST_CASE("isolation: nothing is proved while a needed voter does not respond") {
  Diverging d;
  bool is_split = false;
  SUBCASE("it agrees with the leader") {}
  SUBCASE("it differs from both") { is_split = true; }
  d.silence(d.followers.back());
  d.falsify(d.wrong);
  if (is_split) d.falsify(d.followers.back(), "third");
  CHECK(d.isolated_later().empty());
  CHECK_FALSE(d.has_alarm());
  d.cluster.wire.connects = nullptr;
  CHECK(d.isolated_later() == (is_split ? "" : d.wrong));
  CHECK(d.has_alarm() == is_split);
}

TEST_CASE("isolation: two voters that differ raise the alarm, which a learner does not prevent") {
  Diverging d(2);
  REQUIRE(d.cluster.add(d.leader, "c", true));
  REQUIRE(d.cluster.join("c"));
  CHECK(d.isolated_later().empty());
  CHECK_FALSE(d.has_alarm());
  SUBCASE("a voter differs") {
    d.falsify(d.wrong);
    CHECK(d.isolated_later().empty());
    CHECK(d.cluster[d.leader]->maintenance().alarms() ==
          std::vector<AlarmMember>{{raft::kNoNode, AlarmType::kCorrupt}});
  }
  SUBCASE("the learner differs") {
    d.falsify("c");
    CHECK(d.isolated_later() == "c");
    CHECK_FALSE(d.has_alarm());
  }
}

TEST_CASE("isolation: a slow and distant member is not isolated during writes and compactions") {
  Diverging d;
  d.cluster.wire.query_delay = [](const auto&, const auto&) { return Duration(400ms); };
  for (int i = 0; i < 40; ++i) {
    d.cluster[d.wrong].apply_thread().hang(i % 8 < 5);
    put(d.cluster, "k" + std::to_string(i % 3), std::to_string(i));
    if (i % 7 == 0) compact(d.cluster);
    d.cluster.world.run_for(2s);
  }
  CHECK(d.isolated_later().empty());
  for (const char* name : {"a", "b", "c"}) CHECK_FALSE(has_logged(d.cluster, name, "data differs"));
  CHECK_FALSE(d.has_alarm());
}

}  // namespace
}  // namespace truss::server::testing::divergence
