#include "truss/recovery/lost_commit.h"

#include "disk_tools.h"
#include "lost_data_tools.h"
#include "truss/apply/db_summary.h"
#include "truss/recovery/commit_check.h"
#include "truss/wal/sync_record.h"

/// Members that hold committed writes which their cluster has lost.
namespace truss::server::testing::lost_commit_test {

using enum raft::MessageType;
using std::chrono::seconds;

constexpr const char* kReport = "the cluster has lost writes";

void put_keys(PeerCluster& cluster, const std::string& prefix, int count) {
  for (int i = 0; i < count; ++i) {
    REQUIRE(*cluster[cluster.leader()].put(prefix + std::to_string(i), "v"));
  }
  cluster.world.run_for(seconds(2));
}

std::uint64_t holders(PeerCluster& cluster, const std::string& name) {
  return cluster[name]->maintenance().counters().lost_commit_holders;
}

void check_no_alarm(PeerCluster& cluster, const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    CAPTURE(name);
    CHECK_FALSE(has_exited(cluster, name));
    CHECK_FALSE(has_logged(cluster, name, kReport));
    CHECK(holders(cluster, name) == 0);
  }
}

/// `holder` is down, and has the only copy of the keys old0 to old19. The other two members run.
struct Forked {
  /// The two members elect a leader of the term of those writes if they have forgotten one term,
  /// and of an earlier term if they have forgotten more.
  explicit Forked(int forgotten_terms = 0) {
    holder = cluster.leader();
    lagging = cluster.follower();
    for (const std::string name : {"a", "b", "c"}) {
      if (name != holder && name != lagging) reverted = name;
    }
    cluster.settle();
    holder_id = cluster.id(holder);
    const auto copy = cluster.disk(reverted).clone();
    cluster.kill(lagging);
    for (int i = 0; i < forgotten_terms; ++i) {
      const std::string leader = cluster.leader();
      cluster.kill(leader);
      cluster.world.run_for(std::chrono::milliseconds(2370));
      start_until_ready(cluster, leader);
    }
    put_keys(cluster, "old", 20);
    const raft::Term term = cluster[holder]->term();
    cluster.kill(holder);
    cluster.kill(reverted);
    // A split vote skips a term, so the election is repeated with another delay.
    const auto lagging_copy = cluster.disk(lagging).clone();
    for (int attempt = 1;; ++attempt) {
      REQUIRE(attempt < 20);
      cluster.replace_disk(lagging, lagging_copy->clone());
      cluster.replace_disk(reverted, copy->clone());
      start_majority(attempt * std::chrono::milliseconds(370));
      const raft::Term elected = cluster[cluster.leader()]->term();
      if ((term <=> elected) == (forgotten_terms <=> 1)) break;
      for (const std::string& name : {lagging, reverted}) cluster.kill(name);
      cluster.settle();
    }
  }

  void start_majority(Duration delay = {}) {
    for (const std::string& name : {lagging, reverted}) {
      cluster.config(name).snapshot_count = 100;
      cluster.config(name).snapshot_catchup_entries = 5;
      REQUIRE(cluster.start(name));
      cluster.world.run_for(delay);
    }
    for (const std::string& name : {lagging, reverted}) REQUIRE(cluster[name].run_until_ready());
  }

  void restart_majority() {
    for (const std::string& name : {lagging, reverted}) cluster.stop(name);
    start_majority();
  }

  /// The holder's requests get no response, and so it learns as little as from an etcd leader.
  void block_requests() {
    cluster.wire.connects = [this](const std::string& from, const std::string&, bool) {
      return from != PeerCluster::url(holder);
    };
  }

  void drop_appends_to_holder() {
    cluster.wire.route = [this](const auto&, const auto&, const raft::Message& m) {
      const bool dropped = m.to == holder_id && m.type == kApp;
      return dropped ? std::nullopt : std::optional<Duration>(std::chrono::milliseconds(1));
    };
  }

  /// Starts the holder, and checks that it stops and stays stopped.
  void check_holder_stops() {
    const std::uint64_t applied = read_db_summary(cluster.disk(holder), kDb)->meta.consistent_index;
    REQUIRE(cluster.start(holder));
    REQUIRE(cluster.run_until([&] { return has_exited(cluster, holder); }));
    CHECK(has_logged(cluster, holder, kReport));
    cluster.power_off(holder);
    CHECK(read_db_summary(cluster.disk(holder), kDb)->meta.consistent_index == applied);
    cluster.wire.connects = nullptr;
    check_start_is_refused();
    for (const std::string& name : {lagging, reverted}) {
      CHECK(has_logged(cluster, name, kReport));
      CHECK(holders(cluster, name) == 1);
      CHECK(cluster[name]->maintenance().alarms().empty());
      CHECK(*cluster[name].put("after", "v"));
    }
  }

  void check_start_is_refused() {
    const auto before = fingerprint(cluster.disk(holder), "/data");
    CHECK_FALSE(cluster.start(holder));
    CHECK(cluster.error(holder).find(kReport) != std::string::npos);
    CHECK(fingerprint(cluster.disk(holder), "/data") == before);
  }

  static constexpr const char* kDb = "/data/member/snap/db";
  PeerCluster cluster;
  std::string holder, lagging, reverted;
  raft::NodeId holder_id;
};

TEST_CASE_FIXTURE(Forked, "lost commit: the holder stops, whatever the leader's log is like") {
  SUBCASE("shorter") {}
  SUBCASE("longer") { put_keys(cluster, "new", 40); }
  SUBCASE("longer, under a later leader") {
    put_keys(cluster, "new", 40);
    restart_majority();
  }
  SUBCASE("compacted") { put_keys(cluster, "new", 250); }
  SUBCASE("compacted, after two restarts") {
    put_keys(cluster, "new", 250);
    restart_majority();
    restart_majority();
  }
  SUBCASE("known only from heartbeats") { drop_appends_to_holder(); }
  SUBCASE("shorter, and known only from appends") { block_requests(); }
  SUBCASE("longer, and known only from appends") {
    put_keys(cluster, "new", 40);
    restart_majority();
    block_requests();
  }
  SUBCASE("compacted, and the leader responds only when it sends its snapshot") {
    put_keys(cluster, "new", 250);
    restart_majority();
    const MonoTime from = cluster.world.clock().now() + seconds(15);
    cluster.wire.connects = [this, from](const std::string& url, const std::string&, bool bulk) {
      return cluster.world.clock().now() >= from || (!bulk && url != PeerCluster::url(holder));
    };
  }
  SUBCASE("compacted, and the response arrives after the snapshot") {
    put_keys(cluster, "new", 250);
    restart_majority();
    cluster.wire.query_delay = [](const auto&, const auto&) {
      return std::chrono::milliseconds(900);
    };
    check_holder_stops();
    CHECK(cluster.wire.counts().snapshots_delivered > 0);
    return;
  }
  check_holder_stops();
}

TEST_CASE("lost commit: the holder stops although the leader has the same term") {
  Forked f(1);
  SUBCASE("and a shorter log") {}
  SUBCASE("and other entries with the same indexes") {
    put_keys(f.cluster, "new", 40);
    f.block_requests();
  }
  SUBCASE("and a successor") {
    put_keys(f.cluster, "new", 40);
    f.restart_majority();
  }
  f.check_holder_stops();
}

TEST_CASE("lost commit: the holder stops instead of deposing a leader of an earlier term") {
  Forked f(2);
  SUBCASE("with a shorter log") {}
  SUBCASE("with a compacted log") { put_keys(f.cluster, "new", 250); }
  f.check_holder_stops();
}

TEST_CASE_FIXTURE(Forked, "lost commit: no repair touches the holder's files") {
  check_holder_stops();
  FileSystem& disk = cluster.disk(holder);
  SUBCASE("the database is missing") { REQUIRE(disk.remove(kDb)); }
  SUBCASE("the WAL is missing") { REQUIRE(remove_all(disk, "/data/member/wal")); }
  SUBCASE("the marker is empty") {
    REQUIRE(
        disk.open(cluster.config(holder).dir().lost_commit(), {.write = true, .truncate = true}));
  }
  check_start_is_refused();
}

TEST_CASE_FIXTURE(Forked,
                  "lost commit: the report outlasts restarts, until the holder is removed") {
  check_holder_stops();
  restart_majority();
  check_start_is_refused();
  CHECK(holders(cluster, lagging) == 1);
  cluster.settle();
  REQUIRE(cluster.remove(lagging, holder_id));
  cluster.settle();
  CHECK(holders(cluster, lagging) == 0);
}

TEST_CASE_FIXTURE(Forked, "lost commit: --force-new-cluster chooses the holder's data") {
  put_keys(cluster, "new", 250);
  check_holder_stops();
  for (const bool force : {true, false}) {
    cluster.config(holder).force_new_cluster = force;
    start_until_ready(cluster, holder);
    cluster.settle();
    CHECK(cluster[holder].get("old19") == "v");
    CHECK_FALSE(cluster[holder].get("new0"));
    check_no_alarm(cluster, {holder});
    cluster.stop(holder);
  }
}

TEST_CASE_FIXTURE(Forked, "lost commit: a leader reports an acknowledgment beyond its log") {
  const std::string leader = cluster.leader();
  raft::Message ack;
  ack.type = kAppResp;
  ack.from = holder_id;
  ack.to = cluster.id(leader);
  ack.index = raft::Index{1000};
  for (const bool current : {false, true}) {
    ack.term = cluster[leader]->term() - (current ? 0 : 1);
    cluster.wire.carry(PeerCluster::url(leader), PeerCluster::url(leader), ack);
    cluster.settle();
    CHECK(holders(cluster, leader) == (current ? 1 : 0));
    CHECK(has_logged(cluster, leader, kReport) == current);
  }
}

TEST_CASE("lost commit: delayed and repeated messages raise no alarm") {
  PeerCluster cluster;
  std::vector<raft::Message> sent;
  cluster.wire.tap = [&](const raft::Message& m) {
    if (m.type == kApp || m.type == kAppResp || m.type == kHeartbeat) sent.push_back(m);
  };
  const std::vector<std::string> names = {"a", "b", "c"};
  for (int round = 0; round < 3; ++round) {
    put_keys(cluster, "k", 5);
    // The deposed leader keeps an entry that its successor replaces.
    const std::string deposed = cluster.leader();
    cluster.wire.isolate(PeerCluster::url(deposed));
    CHECK_FALSE(*cluster[deposed].put("replaced", "v"));
    cluster.wire.heal();
    put_keys(cluster, "k", 5);
    for (const raft::Message& m : std::vector(sent)) {
      for (const std::string& to : names) {
        if (cluster.id(to) == m.to)
          cluster.wire.carry(PeerCluster::url(to), PeerCluster::url(to), m);
      }
    }
    cluster.settle();
    check_no_alarm(cluster, names);
  }
}

TEST_CASE("lost commit: a log has a conflict with a message exactly if no log can hold both") {
  // Every log of four entries with ascending terms from 2 to 4.
  std::vector<std::vector<raft::Term>> logs;
  for (std::uint64_t n = 0; n < 81; ++n) {
    std::vector<raft::Term> log;
    for (std::uint64_t digits = n; log.size() < 4; digits /= 3) log.emplace_back(2 + digits % 3);
    if (std::ranges::is_sorted(log)) logs.push_back(log);
  }
  for (const auto& own : logs) {
    for (std::uint64_t commit = 1; commit <= 4; ++commit) {
      const commit_check::CommittedLog log{
          {raft::Index(commit), own[commit - 1]},
          [&](raft::Index index) { return own[index.value() - 1]; },
          [](const raft::Entry&) { return false; }};
      for (std::uint64_t n = 0; n < 4 * 3; ++n) {
        raft::Message m;
        m.index = m.snapshot.metadata.index = raft::Index(1 + n % 4);
        m.log_term = m.snapshot.metadata.term = raft::Term(2 + n / 4);
        const bool possible = std::ranges::any_of(logs, [&](const auto& other) {
          return other[n % 4] == m.log_term &&
                 std::ranges::equal(std::span(own).first(commit), std::span(other).first(commit));
        });
        for (const raft::MessageType type : {kApp, kSnap, kHeartbeat}) {
          m.type = type;
          CHECK(commit_check::find_conflict(log, m).has_value() ==
                (!possible && type != kHeartbeat));
        }
        m.type = kApp;
        m.log_term = {};  // etcd sends this for a compacted entry.
        CHECK_FALSE(commit_check::find_conflict(log, m));
      }
    }
  }
}

TEST_CASE("lost commit: only a restore or a forced start explains a conflict") {
  using enum commit_check::Origin;
  using commit_check::Cause;
  for (const auto own : {kOther, kBootstrapped, kChosen}) {
    CHECK(cause_of_conflict(own, own, true) == Cause::kLostCommit);
    CHECK(cause_of_conflict(own, kOther, true) == Cause::kLostCommit);
    CHECK(cause_of_conflict(kOther, own, false) == Cause::kLostCommit);
  }
  CHECK(cause_of_conflict(kBootstrapped, kChosen, true) == Cause::kNotRestored);
  CHECK(cause_of_conflict(kChosen, kBootstrapped, true) == Cause::kFormerCluster);
  CHECK(cause_of_conflict(kChosen, kOther, false) == Cause::kFormerCluster);
}

TEST_CASE("the sync record is on disk when the database has been committed") {
  PeerCluster cluster(1);
  REQUIRE(cluster["a"].run_until_ready());
  put_keys(cluster, "first", 1);
  put_keys(cluster, "last", 3);
  const raft::Index applied = cluster["a"]->maintenance().status().applied;
  cluster.power_off("a");
  REQUIRE(read_db_summary(cluster.disk("a"), Forked::kDb)->meta.consistent_index ==
          applied.value());
  const auto record = wal::read_sync_record(cluster.disk("a"), "/data/member/wal");
  REQUIRE(record);
  CHECK(record->log.last_index == applied);
}

}  // namespace truss::server::testing::lost_commit_test
