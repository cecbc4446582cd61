#include "truss/recovery/lost_commit.h"

#include "disk_tools.h"
#include "lost_data_tools.h"
#include "truss/apply/db_summary.h"
#include "truss/bolt/bolt.h"
#include "truss/datadir/data_dir.h"
#include "truss/recovery/commit_check.h"
#include "truss/recovery/history_comparison.h"
#include "truss/recovery/quarantine.h"
#include "truss/schema/key_value.h"
#include "truss/schema/revision.h"
#include "truss/wal/sync_record.h"

/// Members that hold committed writes which their cluster has lost.
namespace truss::server::testing::lost_commit_test {

using enum raft::MessageType;
using std::chrono::seconds;

constexpr const char* kReport = "the cluster has lost writes";
constexpr const char* kDb = "/data/member/snap/db";

void put_keys(PeerCluster& cluster, const std::string& prefix, int count,
              const std::string& value = "v") {
  for (int i = 0; i < count; ++i) {
    REQUIRE(*cluster[cluster.leader()].put(prefix + std::to_string(i), value));
  }
  cluster.world.run_for(seconds(2));
}

void snapshot_often(Config& config) {
  config.snapshot_count = 7;
  config.snapshot_catchup_entries = 5;
  config.repair_timeout = seconds(20);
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

/// Overwrites every copy of the key old0 in the database.
void corrupt_first_old_key(FileSystem& disk) {
  std::string bytes = read_file(disk, kDb).value();
  const auto file = disk.open(kDb, {.write = true}).value();
  REQUIRE(bytes.find("old0") != std::string::npos);
  for (auto at = bytes.find("old0"); at != std::string::npos; at = bytes.find("old0", at + 1)) {
    REQUIRE(file->pwrite("########", at));
  }
}

/// `holder` is down, and has the only copy of the keys old0 to old19. The other two members run.
struct Forked {
  /// The two members elect a leader of the term of those writes if they have forgotten one term,
  /// and of an earlier term if they have forgotten more.
  explicit Forked(int forgotten_terms = 0, std::function<void(Config&)> change = nullptr)
      : cluster(3, std::move(change)) {
    holder = cluster.leader();
    lagging = cluster.follower();
    for (const std::string name : {"a", "b", "c"}) {
      if (name != holder && name != lagging) reverted = name;
    }
    REQUIRE(*cluster[holder].put("shared", "v"));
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
    put_keys(cluster, "old", 20, old_value);
    holder_applied = cluster[holder]->maintenance().status().applied;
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

  /// Returns once the leader has compacted its whole history.
  void compact() {
    const std::string leader = cluster.leader();
    std::string body;
    PbWriter(body).put_varint(1, cluster[leader]->store().current_revision());
    REQUIRE(*cluster[leader].ask(Op::kCompaction, body));
    cluster.world.run_for(std::chrono::milliseconds(200));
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
    REQUIRE(cluster.start(holder));
    REQUIRE(cluster.run_until([&] { return has_exited(cluster, holder); }));
    CHECK(has_logged(cluster, holder, kReport));
    cluster.power_off(holder);
    FileSystem& disk = cluster.disk(holder);
    CHECK(read_db_summary(disk, kDb)->meta.consistent_index <= holder_applied.value());
    CHECK(read_file(disk, kDb)->find("new0") == std::string::npos);
    const auto names = disk.list(parent_path(kDb)).value();
    CHECK(std::ranges::none_of(names, [](const auto& name) { return name.ends_with(".snap.db"); }));
    cluster.wire.connects = nullptr;
    check_start_is_refused();
    check_majority_reports();
  }

  /// Starts the holder with an unusable database, and checks that its data stays as it is.
  void check_repair_stops() {
    const auto data_files = [this] {
      auto files = fingerprint(cluster.disk(holder), "/data");
      std::erase_if(files, [](const auto& file) {
        return !file.first.ends_with(".wal") && !file.first.ends_with("db");
      });
      return files;
    };
    const auto before = data_files();
    REQUIRE_FALSE(cluster.start(holder));
    CHECK(cluster.error(holder).find(kReport) != std::string::npos);
    CHECK(data_files() == before);
    check_majority_reports();
    check_start_is_refused();
  }

  void corrupt_database() { corrupt_first_old_key(cluster.disk(holder)); }

  void check_majority_reports() {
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

  PeerCluster cluster;
  std::string holder, lagging, reverted;
  raft::NodeId holder_id;
  raft::Index holder_applied;
  const std::string old_value = std::string(400, 'v');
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
  SUBCASE("compacted, and known only from the snapshot") {
    put_keys(cluster, "new", 250);
    restart_majority();
    block_requests();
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
  SUBCASE("and a compacted log") {
    put_keys(f.cluster, "new", 250);
    f.restart_majority();
  }
  SUBCASE("and a compacted log and history") {
    put_keys(f.cluster, "new", 250);
    std::string body;
    PbWriter(body).put_varint(1, 240);
    REQUIRE(*f.cluster[f.lagging].ask(Op::kCompaction, body));
    f.restart_majority();
  }
  SUBCASE("and has overwritten and compacted its own writes at the holder's revisions") {
    for (int i = 0; i < 250; ++i) REQUIRE(*f.cluster[f.lagging].put("new0", "v"));
    f.compact();
    f.restart_majority();
  }
  SUBCASE("and a shorter log, long after a repair of the holder") {
    Quarantine(f.cluster.disk(f.holder), f.cluster.world.clock(), f.cluster.config(f.holder))
        .record_rollback();
    for (const std::string& name : {f.lagging, f.reverted}) f.cluster[name].pause(true);
    f.cluster.world.run_for(std::chrono::hours(1) + seconds(1));
    for (const std::string& name : {f.lagging, f.reverted}) f.cluster[name].pause(false);
    f.drop_appends_to_holder();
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

TEST_CASE("lost commit: a holder with an unusable database does not take a peer's data") {
  int forgotten_terms = 0;
  int writes = 250;
  bool missing = true;
  SUBCASE("the peers have a later term") {}
  SUBCASE("the peers have a later term and a shorter log") { writes = 0; }
  SUBCASE("the peers have other entries of the same term") {
    forgotten_terms = 1;
    writes = 40;
  }
  SUBCASE("the peers have compacted those entries") {
    forgotten_terms = 1;
    missing = false;
  }
  Forked f(forgotten_terms, snapshot_often);
  put_keys(f.cluster, "new", writes);
  if (missing) {
    REQUIRE(f.cluster.disk(f.holder).remove(kDb));
  } else {
    f.restart_majority();
    f.corrupt_database();
  }
  f.check_repair_stops();
}

TEST_CASE("lost commit: a leader that agrees only before the fork does not refute its follower") {
  Forked f(1, snapshot_often);
  PeerCluster& cluster = f.cluster;
  put_keys(cluster, "new", 250);
  f.restart_majority();
  const std::string leader = cluster.leader();
  std::string deletion;
  PbWriter(deletion).put_bytes(1, "new");
  PbWriter(deletion).put_bytes(2, "nex");
  REQUIRE(*cluster[leader].ask(Op::kDeleteRange, deletion));
  cluster.settle();
  // Only the follower keeps the differing records, because it does not learn of the next commit.
  const raft::Index committed = cluster[leader]->maintenance().status().committed;
  cluster.wire.route = [committed](const auto&, const auto&, const raft::Message& m) {
    return m.commit > committed ? std::nullopt
                                : std::optional<Duration>(std::chrono::milliseconds(1));
  };
  f.compact();
  f.corrupt_database();
  REQUIRE_FALSE(cluster.start(f.holder));
  CHECK(cluster.error(f.holder).find(kReport) != std::string::npos);
}

TEST_CASE("lost commit: a leader with the member's records refutes a diverged follower") {
  PeerCluster cluster(3, snapshot_often);
  put_keys(cluster, "old", 20, std::string(400, 'v'));
  const std::string leader = cluster.leader();
  const std::string diverged = cluster.follower();
  std::string damaged;
  for (const std::string name : {"a", "b", "c"}) {
    if (name != leader && name != diverged) damaged = name;
  }
  const std::int64_t revision = cluster[leader]->store().current_revision();
  cluster.stop(diverged);
  {
    const auto db = bolt::DB::open(cluster.disk(diverged), kDb, {.page_checksums = true}).value();
    auto tx = db->begin_write().value();
    const SharedBytes record = schema::encode_key_value(
        {.key = "old19", .create_revision = revision, .mod_revision = revision, .version = 1});
    REQUIRE(
        tx.bucket("key").value()->put(schema::RevisionKey({revision, 0}).view(), record.view()));
    REQUIRE(tx.commit());
  }
  start_until_ready(cluster, diverged);
  cluster.stop(damaged);
  corrupt_first_old_key(cluster.disk(damaged));
  bool reaches_leader = true;
  SUBCASE("if it responds") {}
  SUBCASE("but not otherwise") { reaches_leader = false; }
  cluster.wire.connects = [&](const std::string&, const std::string& to, bool) {
    return reaches_leader || to != PeerCluster::url(leader);
  };
  CHECK(static_cast<bool>(cluster.start(damaged)) == reaches_leader);
  CHECK(exists(cluster.disk(damaged), cluster.config(damaged).dir().lost_commit()) !=
        reaches_leader);
  cluster.wire.connects = nullptr;
}

TEST_CASE("lost commit: a peer without a leader neither repairs nor stops a member") {
  Forked f(0, snapshot_often);
  put_keys(f.cluster, "new", 40);
  f.cluster.stop(f.reverted);
  f.cluster.settle();
  REQUIRE(f.cluster.disk(f.holder).remove(kDb));
  REQUIRE(f.cluster.start(f.holder));
  f.cluster.wire.isolate(PeerCluster::url(f.holder));
  f.cluster.settle();
  CHECK(has_logged(f.cluster, f.holder, "all from the WAL"));
  CHECK(f.cluster[f.holder].get("old19") == f.old_value);
  check_no_alarm(f.cluster, {f.holder, f.lagging});
}

TEST_CASE_FIXTURE(Forked, "lost commit: a once-restored holder stops under an unknown leader") {
  for (const std::string& name : {holder, lagging, reverted}) {
    REQUIRE(datadir::make_mark(cluster.disk(name), cluster.config(name).dir().authoritative()));
    cluster.config(name).strict_reconfig_check = false;  // The holder is down.
  }
  restart_majority();
  cluster.settle();
  REQUIRE(cluster.add(lagging, "d", true));
  cluster.settle();
  const auto list_holder = [this](Config& config) {
    config.initial_cluster[holder] = {PeerCluster::url(holder)};
  };
  REQUIRE_MESSAGE(cluster.join("d", list_holder), cluster.error("d"));
  REQUIRE(cluster["d"].run_until_ready());
  cluster.settle();
  REQUIRE(cluster.promote(lagging, cluster.id("d")));
  cluster.settle();
  cluster[cluster.leader()]->cluster().move_leader(cluster.id("d"), [](const Result<>&) {});
  cluster.settle();
  REQUIRE(cluster.leader() == "d");
  check_holder_stops();
}

TEST_CASE_FIXTURE(Forked,
                  "lost commit: the holder turns clients away as soon as it has the proof") {
  block_requests();
  REQUIRE(cluster.start(holder));
  REQUIRE(cluster.run_until([&] {
    return has_exited(cluster, holder) ||
           cluster[holder]->serving_state() == ServingState::kNotServing;
  }));
  REQUIRE_FALSE(has_logged(cluster, holder, kReport));  // It still waits for the leader's response.
  CHECK_FALSE(is_merely_late(cluster[holder]->maintenance().status().serving));
}

TEST_CASE("lost commit: a snapshot is dropped if its sender no longer leads") {
  PeerCluster cluster(3, snapshot_often);
  const std::string leader = cluster.leader();
  const std::string late = cluster.follower();
  put_keys(cluster, "first", 1);
  cluster.stop(late);
  cluster.settle();
  put_keys(cluster, "k", 30);
  cluster.stop(leader);
  start_until_ready(cluster, leader);
  const std::string sender = cluster.leader();
  cluster.wire.query_delay = [](const auto&, const auto&) {
    return std::chrono::milliseconds(900);
  };
  REQUIRE(cluster.start(late));
  REQUIRE(cluster.run_until([&] { return cluster.wire.counts().snapshots_delivered > 0; }));
  cluster.wire.route = [](const auto&...) { return std::optional<Duration>(); };
  cluster.kill(sender);
  REQUIRE(cluster.start(sender));
  cluster.settle();
  // A snapshot that was merely held would be released once its sender stops responding.
  cluster.kill(sender);
  cluster.world.run_for(seconds(15));
  CHECK_FALSE(has_logged(cluster, late, "applying snapshot"));
  REQUIRE(cluster.start(sender));
  cluster.wire.route = nullptr;
  REQUIRE(cluster[late].run_until_ready());
  CHECK(cluster[late].get("k29") == "v");
  check_no_alarm(cluster, {"a", "b", "c"});
}

TEST_CASE("lost commit: a leader of the former cluster that cannot respond raises no alarm") {
  PeerCluster cluster(3, [](Config& config) { config.snapshot_count = 20; });
  put_keys(cluster, "k", 1);
  raft::Message append;
  append.type = kApp;
  append.from = cluster.id("c");
  append.to = cluster.id("a");
  SUBCASE("after a restore") {
    cluster.wire.route = [](const auto&...) { return std::optional<Duration>(); };
    restore(cluster, {"a", "b"});
    cluster.kill("c");
    cluster.wire.route = nullptr;
    for (const std::string name : {"a", "b"}) REQUIRE(cluster.start(name));
    put_keys(cluster, "restored", 1);
  }
  SUBCASE("while a forced member replays the removal of its peers") {
    put_keys(cluster, "k", 25);  // The member lists its peers from its snapshot on.
    for (const std::string name : {"a", "b", "c"}) cluster.kill(name);
    cluster.config("a").force_new_cluster = true;
    REQUIRE(cluster.start("a"));
    cluster["a"].apply_thread().hang(true);
  }
  cluster.wire.fake(PeerCluster::url("c"), {});  // It rejects the check, as etcd does.
  append.index = append.commit = cluster["a"]->maintenance().status().committed;
  append.term = append.log_term = raft::Term{50};
  cluster.wire.carry(PeerCluster::url("a"), PeerCluster::url("a"), append);
  cluster.settle();
  CHECK(cluster["a"]->term() < append.term);
  CHECK(has_logged(cluster, "a", "ignoring a leader") != cluster.config("a").force_new_cluster);
  check_no_alarm(cluster, {"a"});
  CHECK(describe(cluster["a"]->maintenance().status().serving).find("lacks") == std::string::npos);
}

TEST_CASE(
    "lost commit: only different records or a lower revision show that databases have forked") {
  // Each letter is the value of a revision. A dot is a missing record, and a dash is a deletion.
  const auto history = [](std::uint64_t index, const std::string& values) {
    const auto revision = static_cast<std::int64_t>(values.size());
    return History{
        {.index = index, .revision = revision}, [values](const RecordQuery& query) {
          RecordChunk chunk{.next = query.end};
          for (std::size_t i = 0; i < values.size(); ++i) {
            const schema::RevisionKey key({static_cast<std::int64_t>(i + 1), 0}, values[i] == '-');
            const BucketPosition at{false, std::string(key.view())};
            if (values[i] != '.' && query.from <= at && at < query.end)
              chunk.records.emplace_back(at.key, values.substr(i, 1));
          }
          return chunk;
        }};
  };
  const History own = history(10, "ab.d");
  for (const std::string same : {"abcd", "abxdef", "....e", "a..d", ""}) {
    CHECK_FALSE(have_forked(own, history(20, same)));
  }
  for (const std::string forked : {"abcx", "xbcde", ".x..e", "abc-", "abc"}) {
    CHECK(have_forked(own, history(20, forked)));
  }
  CHECK_FALSE(have_forked(own, history(5, "ab")));
  const std::string equal(1000, 'e');
  CHECK_FALSE(have_forked(history(10, "a" + equal), history(20, "b" + equal)));
  CHECK(have_forked(history(10, "a" + equal), history(20, "b" + std::string(1000, '.'))));
}

TEST_CASE("lost commit: a key's creation shows a fork only if the key must be live") {
  // Each letter puts that key, and its capital deletes the key. A question mark is a corrupt page.
  const auto history = [](const std::string& writes, std::int64_t compacted) {
    std::map<std::int64_t, std::pair<std::string, std::string>> records;
    std::map<char, schema::KeyValue> live;
    std::int64_t revision = 0;
    for (const char write : writes) {
      const bool deletes = write >= 'A' && write <= 'Z';
      const char name = deletes ? static_cast<char>(write - 'A' + 'a') : write;
      schema::KeyValue& kv = live[name];
      if (++revision <= compacted) records.erase(kv.mod_revision);
      if (deletes) kv = {};
      kv.key = name;
      if (!deletes) kv.mod_revision = revision;
      if (!deletes && kv.create_revision == 0) kv.create_revision = revision;
      if (deletes && revision <= compacted) continue;
      records[revision] = {std::string(schema::RevisionKey({revision, 0}, deletes).view()),
                           std::string(schema::encode_key_value(kv.view()).view())};
    }
    const auto hole = static_cast<std::int64_t>(writes.find('?') + 1);
    return History{{.index = writes.size(), .revision = revision},
                   [records, hole](const RecordQuery& query) {
                     const BucketPosition after_hole = BucketPosition::after_revision(hole);
                     if (hole > 0 && query.from < after_hole) return RecordChunk{true, after_hole};
                     RecordChunk chunk{.next = query.end};
                     for (const auto& record : records) {
                       const BucketPosition at{false, record.second.first};
                       if (query.from <= at && at < query.end)
                         chunk.records.push_back(record.second);
                     }
                     return chunk;
                   }};
  };
  CHECK(have_forked(history("abc", 0), history("axxxx", 5)));
  CHECK(have_forked(history("a?bc", 0), history("ayxxxY", 6)));
  CHECK_FALSE(have_forked(history("a?bc", 0), history("axbcxbc", 7)));
  // No two states of one history differ, whatever either has compacted.
  int alarms = 0;
  for (int n = 0; n < 4 * 4 * 4 * 4 * 4; ++n) {
    std::string writes;
    for (int digits = n; writes.size() < 5; digits /= 4) writes += "abAB"[digits % 4];
    for (std::int64_t length = 1; length < 5; ++length) {
      for (const std::int64_t own_compacted : {std::int64_t{0}, length}) {
        const History own = history(writes.substr(0, length), own_compacted);
        for (const std::int64_t compacted : {3, 5})
          alarms += have_forked(own, history(writes, compacted)) ? 1 : 0;
      }
    }
  }
  CHECK(alarms == 0);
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
  // Without its marker, the holder runs for a moment, which does not end the report either.
  REQUIRE(clear_lost_commit(cluster.disk(holder), cluster.config(holder).dir()));
  REQUIRE(cluster.start(holder));
  cluster.settle();
  CHECK(holders(cluster, lagging) == 1);
  CHECK_FALSE(has_logged(cluster, lagging, "now has the cluster's data"));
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
    CHECK(cluster[holder].get("old19") == old_value);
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
  REQUIRE(read_db_summary(cluster.disk("a"), kDb)->meta.consistent_index == applied.value());
  const auto record = wal::read_sync_record(cluster.disk("a"), "/data/member/wal");
  REQUIRE(record);
  CHECK(record->log.last_index == applied);
}

}  // namespace truss::server::testing::lost_commit_test
