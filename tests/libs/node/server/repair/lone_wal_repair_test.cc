#include <cerrno>

#include "disk_tools.h"
#include "truss/wal/maintenance.h"
#include "truss/wal/sync_record.h"
#include "wal_cluster.h"

/// The repair of a corrupt WAL in a cluster of one.
namespace truss::server::testing {

using namespace std::chrono_literals;

namespace {

struct LoneMember : WalCluster {
  LoneMember() : WalCluster(1) {}
};

/// A member in its first run sends its log to a new member, even while its database hangs.
struct FoundingMember : WalCluster {
  FoundingMember() : WalCluster(1, false) {}
};

}  // namespace

TEST_CASE_FIXTURE(LoneMember, "entries that the database covers are repaired without a peer") {
  cluster.config("a").snapshot_count = 2;
  cluster.stop("a");
  start({"a"});
  for (const std::string key : {"k0", "k1", "k2", "last"}) put("a", key);
  cluster.stop("a");
  SimFileSystem& disk = cluster.disk("a");
  SUBCASE("an old entry") { corrupt_entry(disk, "applied"); }
  SUBCASE("the end") { corrupt_entry(disk, "last", true); }
  SUBCASE("the first records") {
    overwrite_durably(disk, tail_segment(disk), std::string(512, 0), 0);
  }
  SUBCASE("an unreadable block") {
    disk.inject([path = tail_segment(disk)](const truss::testing::SimOp& op) {
      const bool hit =
          op.kind == truss::testing::OpKind::kRead && op.path == path && op.offset < 99;
      return hit ? std::optional(truss::testing::SimFault::error(EIO)) : std::nullopt;
    });
  }
  SUBCASE("an old entry and every .snap file") {
    corrupt_entry(disk, "applied");
    const auto files = disk.list("/data/member/snap").value();
    for (const std::string& name : files) {
      if (name.ends_with(".snap")) overwrite_durably(disk, "/data/member/snap/" + name, "junk", 9);
    }
  }
  const std::string corrupt = tail_segment(disk) + ".corrupt";
  start({"a"});
  check_serves("a", {"applied", "last"});
  CHECK(exists(disk, corrupt));
  cluster.power_off("a");
  start({"a"});
  CHECK_FALSE(cluster["a"].logger().contains("repaired a corrupt WAL"));
}

TEST_CASE_FIXTURE(LoneMember, "a stale block after the end of the WAL loses nothing") {
  for (int i = 0; i < 20; ++i) put("a", "k" + std::to_string(i));
  SUBCASE("after a clean stop") { cluster.stop("a"); }
  SUBCASE("after a crash") { cluster.kill("a"); }
  SimFileSystem& disk = cluster.disk("a");
  const std::string bytes = read_file(disk, tail_segment(disk)).value();
  const std::size_t unused = (bytes.find_last_not_of('\0') / 4096 + 2) * 4096;
  overwrite_durably(disk, tail_segment(disk), bytes.substr(512, 1024), unused);
  start({"a"});
  check_serves("a", {"applied", "k0", "k19"});
}

TEST_CASE_FIXTURE(LoneMember, "a start logs whether the previous run has stopped cleanly") {
  const auto warns = [&] { return cluster["a"].logger().contains("did not stop cleanly"); };
  cluster.world.run_for(1s);
  cluster.kill("a");
  start({"a"});
  CHECK(warns());
  cluster.world.run_for(1s);
  cluster.stop("a");
  start({"a"});
  CHECK_FALSE(warns());
}

TEST_CASE_FIXTURE(LoneMember, "the only member names its lost entries and changes nothing") {
  put("a", "kept");
  const std::string older = read_file(cluster.disk("a"), tail_segment(cluster.disk("a"))).value();
  put("a", "last");
  const std::string index = std::to_string(cluster["a"]->maintenance().status().applied.value());
  cluster.kill("a");
  SUBCASE("the WAL ends inside a record") { corrupt_entry(cluster.disk("a"), "last", true); }
  SUBCASE("the WAL ends between two records") {
    overwrite_durably(cluster.disk("a"), tail_segment(cluster.disk("a")),
                      older + std::string(4096, '\0'), 0);
  }
  const auto before = fingerprint(cluster.disk("a"), "/data");
  REQUIRE_FALSE(cluster.start("a"));
  CHECK(cluster.error("a").find("entry " + index + " is lost") != std::string::npos);
  CHECK(cluster.error("a").find("--force-new-cluster") != std::string::npos);
  CHECK(fingerprint(cluster.disk("a"), "/data") == before);
  cluster.config("a").force_new_cluster = true;
  start({"a"});
  check_serves("a", {"applied", "kept"});
}

TEST_CASE_FIXTURE(LoneMember, "a WAL is not replaced on the strength of a corrupt database") {
  fill_and_stop();
  corrupt_stored_value(cluster.disk("a"), "applied");
  corrupt_entry(cluster.disk("a"), "applied");
  const auto before = fingerprint(cluster.disk("a"), "/data");
  REQUIRE_FALSE(cluster.start("a"));
  CHECK(fingerprint(cluster.disk("a"), "/data") == before);
}

TEST_CASE_FIXTURE(LoneMember, "the only member combines the good parts of its WAL and database") {
  fill_and_stop();
  corrupt_stored_value(cluster.disk("a"), "applied");
  corrupt_stored_value(cluster.disk("a"), "k13");
  corrupt_entry(cluster.disk("a"), "k12");
  start({"a"});
  check_serves("a", {"applied", "k12", "k13", "k23"});
}

TEST_CASE_FIXTURE(LoneMember, "a repaired WAL that has all entries needs no snapshot") {
  cluster.stop("a");
  SimFileSystem& disk = cluster.disk("a");
  const auto has_snapshot = [&] {
    return wal::valid_snapshots(disk, kWalDir)->back().mark.index > raft::Index();
  };
  REQUIRE_FALSE(has_snapshot());
  overwrite_durably(disk, tail_segment(disk), "?", 40);
  start({"a"});
  CHECK(cluster["a"].logger().contains("repaired a corrupt WAL"));
  check_serves("a", {"applied"});
  cluster.stop("a");
  CHECK_FALSE(has_snapshot());
  start({"a"});
  check_serves("a", {"applied"});
}

TEST_CASE_FIXTURE(FoundingMember,
                  "a first member with a corrupt WAL knows that its cluster has grown") {
  bool database_hangs = false;
  SUBCASE("from its database") {}
  SUBCASE("from its WAL") { database_hangs = true; }
  cluster["a"].hang_database(database_hangs);
  REQUIRE(cluster.add("a", "b", true));
  REQUIRE_MESSAGE(cluster.join("b"), cluster.error("b"));
  REQUIRE(cluster["b"].run_until_ready());
  for (const std::string key : {"k0", "k1", "k2"}) put("a", key);
  cluster.settle();
  cluster.kill("a");
  FileSystem& disk = cluster.disk("a");
  corrupt_entry(disk, "k1");
  if (!database_hangs) {
    const std::size_t addition = read_file(disk, tail_segment(disk))->find("http://b:1");
    overwrite_durably(disk, tail_segment(disk), "?", addition);
  }
  start({"a"});
  check_serves("a", {"k0", "k1", "k2"});
}

}  // namespace truss::server::testing
