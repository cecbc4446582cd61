#include <cstdlib>
#include <fstream>
#include <map>

#include "disk_tools.h"
#include "truss/apply/db_summary.h"
#include "truss/bolt/meta_pages.h"
#include "truss/recovery/recovery.h"
#include "truss/recovery/table.h"
#include "truss/snap/snap_file.h"
#include "truss/test_support/source_dir.h"
#include "truss/wal/sync_record.h"
#include "truss/wal/takeover.h"
#include "wal_cluster.h"

/// One damaged directory for each row of the recovery table.
namespace truss::server::testing::table_test {

using enum StartForecast::Outcome;

constexpr const char* kDb = "/data/member/snap/db";
constexpr std::size_t kPage = 4096;

/// Removes the root checksums, as a commit by etcd or bbolt does.
void make_foreign(FileSystem& disk) {
  for (const std::size_t page : {0, 1}) {
    overwrite_durably(disk, kDb, std::string(64, '\0'), page * kPage + bolt::kMetaBytes);
  }
}

void write_file(FileSystem& disk, const std::string& path, ByteView bytes) {
  REQUIRE(disk.open(path, {.write = true, .create = true, .truncate = true}));
  if (!bytes.empty()) overwrite_durably(disk, path, bytes, 0);
}

std::string segment_name(std::uint64_t sequence) {
  return join_path(kWalDir, wal::SegmentName{sequence, raft::Index()}.file_name());
}

/// Member "a" is stopped. Its database and its WAL both hold "applied" and "k0" to "k23".
struct Directory : WalCluster {
  explicit Directory(std::size_t size) : WalCluster(size) { fill_and_stop(); }

  SimFileSystem& disk() { return cluster.disk("a"); }
  Config& config() { return cluster.config("a"); }

  /// Zeroes the end of the WAL, which alone holds the key "last".
  void lose_last_entry() {
    start(names);
    for (const auto& name : names) REQUIRE(cluster[name].run_until_ready());
    put("a", "last");
    cluster.settle();
    cluster.kill("a");
    corrupt_entry(disk(), "last", true);
  }

  /// Puts back the database and the WAL after a run, but not the sync record.
  /// The WAL then goes beyond the takeover, as it does when etcd has run on the backup.
  void undo_a_run() {
    std::map<std::string, std::string> backup;
    for (const std::string& path : {std::string(kDb), tail_segment(disk())}) {
      backup[path] = read_file(disk(), path).value();
    }
    start(names);
    for (const auto& name : names) REQUIRE(cluster[name].run_until_ready());
    put("a", "trial");
    for (const auto& name : names) cluster.stop(name);
    for (const auto& [path, bytes] : backup) write_file(disk(), path, bytes);
    make_foreign(disk());
  }

  /// Puts `restored` back to a backup that was taken just before the takeover from etcd.
  void restore_backups(const std::vector<std::string>& restored) {
    std::map<std::pair<std::string, std::string>, std::string> backup;
    for (const std::string& name : restored) {
      FileSystem& files = cluster.disk(name);
      make_foreign(files);
      for (const std::string& path : {std::string(kDb), tail_segment(files)}) {
        backup[{name, path}] = read_file(files, path).value();
      }
    }
    start(names);
    for (const auto& name : names) REQUIRE(cluster[name].run_until_ready());
    put("a", "trial");
    cluster.settle();
    for (const auto& name : names) cluster.stop(name);
    for (const auto& [file, bytes] : backup)
      write_file(cluster.disk(file.first), file.second, bytes);
  }

  void corrupt_last_transaction() {
    const auto head = bolt::read_head(*disk().open(kDb, {}).value()).value();
    overwrite_durably(disk(), kDb, std::string(512, '?'),
                      bolt::choose_meta(head, kDb)->meta.root * kPage);
  }

  /// Moves the database to the name under which it would have come with the newest snapshot.
  void leave_received_database() {
    corrupt_entry(disk(), "applied");
    start({"a"});  // The repair takes a snapshot at the database's index.
    cluster.kill("a");
    const raft::Index index(read_db_summary(disk(), kDb)->meta.consistent_index);
    REQUIRE(disk().rename(kDb, "/data/member/snap/" + snap::snap_db_file_name(index)));
  }

  StartForecast forecast() {
    ThreadRuntime runtime;
    NullLogger logger;
    SystemProcess process;
    Services env{runtime, disk(), logger, process};
    env.identify_file = [](const std::string&) { return FileIdentity{1}; };
    return forecast_start(config(), env, false);
  }
};

struct Example {
  StartForecast::Outcome outcome;
  void (*damage)(Directory& d);
  std::size_t members = 1;
  const char* after = nullptr;  ///< the row that applies until the peers have responded
};

const std::map<std::string, Example>& examples() {
  static const std::map<std::string, Example> all = {
      {"in-use", {kRefuses, [](Directory& d) { d.start({"a"}); }}},
      {"lost-commit",
       {kRefuses,
        [](Directory& d) {
          corrupt_entry(d.disk(), "applied");
          write_file(d.disk(), d.config().dir().lost_commit(), "");
        }}},
      {"interrupted-repair",
       {kRepairs,
        [](Directory& d) {
          write_file(d.disk(), segment_name(1), read_file(d.disk(), segment_name(0)).value());
          overwrite_durably(d.disk(), segment_name(0), "?", 40);
        }}},
      {"wiped",
       {kRefuses, [](Directory& d) { REQUIRE(save_lost_data(d.disk(), d.config(), {})); }}},
      {"catching-up",
       {kNeedsPeers,
        [](Directory& d) { REQUIRE(record_lost_entries(d.disk(), d.config(), {}, {})); }, 3}},
      {"stale-sync-record", {kStarts, [](Directory& d) { d.undo_a_run(); }, 3}},
      {"received-database", {kStarts, [](Directory& d) { d.leave_received_database(); }}},
      {"corrupt-transaction", {kStarts, [](Directory& d) { d.corrupt_last_transaction(); }}},
      {"no-database", {kStarts, [](Directory& d) { REQUIRE(d.disk().remove(kDb)); }}},
      {"intact", {kStarts, [](Directory&) {}}},
      {"foreign-database",
       {kRefuses,
        [](Directory& d) {
          PeerCluster other(1, [](Config& config) { config.initial_cluster_token = "other"; });
          REQUIRE(other["a"].run_until_ready());
          other.stop("a");
          write_file(d.disk(), kDb, read_file(other.disk("a"), kDb).value());
        }}},
      {"rolled-back",
       {kNeedsPeers,
        [](Directory& d) {
          d.restore_backups(d.names);
          REQUIRE(d.cluster.disk("c").remove(join_path(kWalDir, wal::kSyncRecordName)));
          d.start({"b", "c"});
        },
        3, "lost-entries"}},
      {"repair-limit",
       {kRefuses,
        [](Directory& d) {
          d.config().max_repairs = 0;
          corrupt_entry(d.disk(), "applied");
        }}},
      {"covered-wal", {kRepairs, [](Directory& d) { corrupt_entry(d.disk(), "applied"); }}},
      {"abandoned-entries",
       {kStartsIncomplete,
        [](Directory& d) {
          d.lose_last_entry();
          d.config().force_new_cluster = true;
        }}},
      {"lost-entries", {kNeedsPeers, [](Directory& d) { d.lose_last_entry(); }, 3}},
      {"corrupt-database",
       {kRepairs,
        [](Directory& d) {
          corrupt_stored_value(d.disk(), "applied");
          corrupt_entry(d.disk(), "k12");
        }}},
      {"repair-off",
       {kRefuses,
        [](Directory& d) {
          d.config().auto_repair = false;
          corrupt_stored_value(d.disk(), "applied");
        }}},
      {"no-copy", {kRefuses, [](Directory& d) { d.lose_last_entry(); }}},
      {"unrepairable-wal",
       {kRefuses,
        [](Directory& d) {
          overwrite_durably(d.disk(), tail_segment(d.disk()), std::string(512, '\0'), 0);
          REQUIRE(d.disk().remove(join_path(kWalDir, wal::kSyncRecordName)));
        }}},
      {"unusable", {kRefuses, [](Directory& d) { d.config().wal_dir = "/unmounted/wal"; }}},
  };
  return all;
}

void check_lone_start(Directory& d, const std::string& row, const StartForecast& forecast) {
  SimServer member(d.cluster.world, d.disk(), d.config());
  if (forecast.outcome == kRefuses) {
    CHECK_FALSE(member.started());
    // The member meets a corrupt record while it loads it, and names it in another notation.
    const std::size_t shared = forecast.detail.find(" in the record ");
    CHECK(member.error().substr(0, shared) == forecast.detail.substr(0, shared));
    return;
  }
  REQUIRE_MESSAGE(member.started(), member.error());
  CHECK(member.logger().contains(row));
  REQUIRE(member.run_until_ready());
  for (const std::string key : {"applied", "k12", "k23"}) CHECK(member.get(key) == value_of(key));
}

TEST_CASE("recovery table: the forecast and the member take each row on its example") {
  for (const Row& row : recovery_table()) {
    const std::string name = row.name;
    CAPTURE(name);
    REQUIRE(examples().contains(name));
    const Example& example = examples().at(name);
    Directory d(example.members);
    example.damage(d);
    const auto before = fingerprint(d.disk(), "/data");
    const StartForecast forecast = d.forecast();
    CAPTURE(forecast.detail);
    CHECK(std::string(name_of(forecast.cases.front())) ==
          (example.after != nullptr ? example.after : name));
    CHECK(forecast.outcome == example.outcome);
    CHECK(fingerprint(d.disk(), "/data") == before);
    if (example.members == 1) {
      check_lone_start(d, name, forecast);
      continue;
    }
    for (const auto& member : d.names) {
      if (!d.cluster.runs(member)) d.start({member});
    }
    CHECK(d.cluster["a"].logger().contains(name));
    d.check_serves("a", {"applied", "k23"});
  }
}

TEST_CASE("recovery table: a member on a backup from before the takeover elects no stale peer") {
  Directory d(3);
  d.restore_backups({"a", "b"});
  REQUIRE(d.cluster.disk("b").remove(join_path(kWalDir, wal::kSyncRecordName)));
  d.start({"b", "a"});
  CHECK(d.has_marker("a"));
  d.check_no_leader("b");
  d.start({"c"});
  d.check_serves("a", {"applied", "trial"});
}

TEST_CASE("recovery table: a clean start reads the WAL once") {
  Directory d(1);
  const std::string path = tail_segment(d.disk());
  int passes = 0;
  d.disk().inject([&](const truss::testing::SimOp& op) {
    if (op.kind == truss::testing::OpKind::kRead && op.path == path && op.offset == 0) ++passes;
    return std::optional<truss::testing::SimFault>();
  });
  d.start({"a"});
  d.disk().inject(nullptr);
  CHECK(passes == 1);
}

TEST_CASE("recovery table: interrupted repairs do not use up the repair limit") {
  Directory d(1);
  d.config().max_repairs = 1;
  corrupt_stored_value(d.disk(), "applied");
  std::vector<std::unique_ptr<SimFileSystem>> crashed;
  SeededRandom random(5);
  d.disk().observe(
      [&](const truss::testing::SimOp&) { crashed.push_back(d.disk().crashed(random)); });
  d.start({"a"});
  d.disk().observe(nullptr);
  d.cluster.kill("a");
  for (auto& disk : crashed) {
    d.cluster.replace_disk("a", std::move(disk));
    d.start({"a"});
    d.check_serves("a", {"applied", "k23"});
    d.cluster.kill("a");
  }
}

TEST_CASE("recovery table: a stale sync record does not turn a covered entry into a loss") {
  Directory d(1);
  d.undo_a_run();
  corrupt_entry(d.disk(), "applied");
  check_lone_start(d, "covered-wal", d.forecast());
}

TEST_CASE("recovery table: a stale sync record does not prevent a replay of the WAL") {
  Directory d(1);
  d.undo_a_run();
  corrupt_stored_value(d.disk(), "applied");
  check_lone_start(d, "corrupt-database", d.forecast());
}

TEST_CASE("recovery table: a repair of both files survives a power failure at every step") {
  Directory d(1);
  corrupt_stored_value(d.disk(), "applied");
  corrupt_entry(d.disk(), "k12");
  std::vector<std::unique_ptr<SimFileSystem>> crashed;
  SeededRandom random(5);
  d.disk().observe(
      [&](const truss::testing::SimOp&) { crashed.push_back(d.disk().crashed(random)); });
  d.start({"a"});
  d.disk().observe(nullptr);
  d.cluster.kill("a");
  REQUIRE(crashed.size() > 20);
  for (auto& disk : crashed) {
    d.cluster.replace_disk("a", std::move(disk));
    d.start({"a"});
    d.check_serves("a", {"applied", "k12", "k23"});
    d.cluster.kill("a");
  }
}

/// Returns the table as docs/internals/recovery-table.md shows it.
std::string recovery_table_markdown() {
  std::string text = "| Case | The directory | What the member does |\n|---|---|---|\n";
  for (const recovery::Row& row : recovery::recovery_table()) {
    text += std::string("| `") + row.name + "` | " + row.condition + " | " + row.response + " |\n";
  }
  return text;
}

TEST_CASE("recovery table: the manual has the same table") {
  PosixFileSystem files;
  const std::string path = test_support::source_dir() + "/docs/internals/recovery-table.md";
  std::string page = read_file(files, path).value();
  const std::size_t begin = page.find("| Case |");
  const std::size_t size = page.find("\n\n", begin) + 1 - begin;
  if (std::getenv("TRUSS_REWRITE") != nullptr) {
    std::ofstream(path) << page.replace(begin, size, recovery_table_markdown());
    return;
  }
  CHECK(page.substr(begin, size) == recovery_table_markdown());
}

}  // namespace truss::server::testing::table_test
