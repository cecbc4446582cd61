#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "disk_tools.h"
#include "lost_data_tools.h"
#include "truss/apply/db_summary.h"

/// A cluster that has lost committed writes which one member still holds.
namespace truss::server::testing::lost_commit_test {

using enum raft::MessageType;
using std::chrono::seconds;

inline constexpr const char* kReport = "the cluster has lost writes";
inline constexpr const char* kDb = "/data/member/snap/db";

inline void put_keys(PeerCluster& cluster, const std::string& prefix, int count,
                     const std::string& value = "v") {
  for (int i = 0; i < count; ++i) {
    REQUIRE(*cluster[cluster.leader()].put(prefix + std::to_string(i), value));
  }
  cluster.world.run_for(seconds(2));
}

inline void snapshot_often(Config& config) {
  config.snapshot_count = 7;
  config.snapshot_catchup_entries = 5;
  config.repair_timeout = seconds(20);
}

inline std::uint64_t holders(PeerCluster& cluster, const std::string& name) {
  return cluster[name]->maintenance().counters().lost_commit_holders;
}

inline void check_no_alarm(PeerCluster& cluster, const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    CAPTURE(name);
    CHECK_FALSE(has_exited(cluster, name));
    CHECK_FALSE(has_logged(cluster, name, kReport));
    CHECK(holders(cluster, name) == 0);
  }
}

/// Overwrites every copy of the key old0 in the database.
inline void corrupt_first_old_key(FileSystem& disk) {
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

}  // namespace truss::server::testing::lost_commit_test
