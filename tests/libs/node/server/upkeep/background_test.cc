#include <doctest/doctest.h>

#include <cerrno>

#include "sim_member.h"
#include "truss/apply/log_request.h"
#include "truss/common/testing/smb_share.h"
#include "truss/wal/resume.h"
#include "truss/wal/segment.h"

/// What a start reads, and the background work that follows it.
namespace truss::server::testing {
namespace {

using namespace std::chrono_literals;
using truss::testing::OpKind;
using truss::testing::SimFault;
using truss::testing::SimOp;

struct BackgroundLab {
  static constexpr const char* kWal = "/data/member/wal";
  static constexpr const char* kOldest = "/data/member/wal/0000000000000000-0000000000000000.wal";

  explicit BackgroundLab(std::uint64_t seed = 1) : world(seed) {
    config.snapshot_count = 10;
    config.max_wals = 0;
    config.wal_segment_bytes = 512 << 10;
  }
  /// Kills a running member first.
  void start() {
    server.emplace(world, disk, config);
    REQUIRE_MESSAGE(server->started(), server->error());
    REQUIRE(server->run_until_ready());
  }
  static std::string value(int i) {
    return "<" + std::to_string(i) + ">" + std::string(30'000, 'v');
  }
  void write(int count) {
    for (; count > 0; --count, ++keys)
      REQUIRE(server->put(std::to_string(keys), value(keys)).value());
    world.run_for(2s);
  }
  void check_keys() {
    for (int i = 0; i < keys; ++i) REQUIRE((server->get(std::to_string(i)) == value(i)));
  }
  void corrupt(const std::string& path, int key) {
    const std::string bytes = read_file(disk, path).value();
    for (std::size_t at = 0; (at = bytes.find(value(key), at + 1)) != std::string::npos;) {
      REQUIRE(disk.open(path, {.write = true}).value()->pwrite("corruption", at + 100));
    }
  }
  void on_read(truss::testing::SimObserver observer) {
    disk.inject([observer = std::move(observer)](const SimOp& op) {
      if (op.kind == OpKind::kRead) observer(op);
      return std::optional<SimFault>();
    });
  }
  bool logged(const std::string& text) { return server->logger().contains(text); }

  SimRuntime world;
  SimFileSystem disk;
  Config config = small_config();
  std::optional<SimServer> server;
  int keys = 0;
};

TEST_CASE("a start reads only the end of the WAL, and verifies the rest later") {
  BackgroundLab lab;
  lab.start();
  lab.write(200);
  for (const bool clean : {false, true, false}) {
    if (clean) (*lab.server)->stop();
    int reads = 0;
    lab.on_read([&](const SimOp& op) { reads += op.path == lab.kOldest ? 1 : 0; });
    lab.start();
    CHECK(reads == 0);
    lab.check_keys();
    lab.world.run_for(30s);
    CHECK(reads > 0);
    CHECK(lab.logged("verified the older part of the WAL"));
    lab.disk.inject({});
  }
}

TEST_CASE("corruption in the skipped part of the WAL is reported, and the next start repairs it") {
  BackgroundLab lab;
  lab.start();
  lab.write(100);
  lab.corrupt(lab.kOldest, 3);
  lab.start();
  lab.start();
  lab.world.run_for(10s);
  CHECK(lab.logged("an older part of the WAL is unreadable"));
  lab.write(30);
  lab.start();
  CHECK(lab.logged("repaired a corrupt WAL"));
  lab.check_keys();
}

TEST_CASE("a resume point that does not fit the WAL is rejected") {
  BackgroundLab lab;
  lab.start();
  lab.write(45);
  const raft::SnapshotMark mark = wal::valid_snapshots(lab.disk, lab.kWal)->back().mark;
  wal::ResumePoint point = wal::read_resume_point(lab.disk, lab.kWal).value();
  const auto read = [&] { return wal::read_log_after(lab.disk, lab.kWal, point, mark, 0); };
  CHECK((read().value().contents->entries == wal::read_log(lab.disk, lab.kWal, mark)->entries));
  SUBCASE("another history") { ++point.crc; }
  SUBCASE("inside a record") { point.offset += 8; }
  SUBCASE("beyond the file") { point.offset = UINT64_MAX; }
  SUBCASE("a missing segment") { point.sequence += 9; }
  SUBCASE("after the snapshot") { point.last_index = mark.index; }
  CHECK_FALSE(read());
}

TEST_CASE("the WAL is not purged while it may have the only good copy of a record") {
  BackgroundLab lab;
  lab.config.checkpoint_min_bytes = 16 << 10;
  lab.start();
  lab.write(40);
  (*lab.server)->stop();
  lab.config.max_wals = 1;
  SUBCASE("a corrupt record is repaired") {
    SUBCASE("after the warm-up") { lab.config.map_populate = true; }
    SUBCASE("after the scrub") {}
    lab.corrupt("/data/member/snap/db", 3);
    lab.start();
    lab.world.run_for(1500ms);
    lab.start();
    lab.world.run_for(2min);
    CHECK(lab.logged("repaired the database"));
  }
  SUBCASE("a corrupt record holds the WAL until it is gone") {
    lab.config.auto_repair = false;
    lab.config.map_populate = true;
    lab.config.scrub_bytes_per_second = 0;
    lab.corrupt("/data/member/snap/db", 3);
    lab.start();
    lab.world.run_for(10s);
    lab.write(120);
    lab.world.run_for(2min);
    CHECK(exists(lab.disk, lab.kOldest));
    const std::string db = "/data/member/snap/db";
    const auto undo_corruption = [&] {
      const std::string bytes = read_file(lab.disk, db).value();
      for (std::size_t at = 0; (at = bytes.find("corruption", at + 1)) != std::string::npos;)
        REQUIRE(lab.disk.open(db, {.write = true}).value()->pwrite("vvvvvvvvvv", at));
    };
    // A second report arrives during the repair, and is outdated by then.
    const auto snapshot = (*lab.server)->maintenance().open_snapshot().value();
    undo_corruption();
    lab.corrupt(db, 50);
    std::string image(snapshot->size_bytes(), '\0');
    CHECK_FALSE(snapshot->read_at(0, image));
    undo_corruption();
  }
  SUBCASE("a growing WAL forces the verification") {
    lab.config.scrub_bytes_per_second = 0;
    lab.start();
    lab.world.run_for(2min);
    CHECK(exists(lab.disk, lab.kOldest));
    lab.write(50);
  }
  lab.check_keys();
  lab.world.run_for(2min);
  CHECK_FALSE(exists(lab.disk, lab.kOldest));
}

TEST_CASE("an idle member scrubs with few operations, at more than 8 GB a day") {
  BackgroundLab lab;
  lab.config.auto_defrag_bytes = 0;
  lab.start();
  Random&& random = lab.world.random("keys");
  for (int i = 1; i <= 3000; ++i) {
    REQUIRE(lab.server->put(std::to_string(random.below(2000)), std::string(1500, 'v')).value());
    const CompactionRequest compaction{(*lab.server)->store().current_revision()};
    if (i % 500 == 0) REQUIRE(lab.server->ask(Op::kCompaction, encode_body(compaction)).value());
  }
  lab.world.run_for(5s);
  int seconds = 0;
  int reads = 0;
  std::uint64_t bytes = 0;
  std::map<std::uint64_t, int> cached;
  lab.on_read([&](const SimOp& op) {
    if (!op.path.ends_with("/db") || cached[op.offset]++ > 0) return;
    ++reads;
    bytes += op.length;
  });
  for (int i = 0; i < 60; ++i) {
    lab.world.run_for(1s);
    CHECK(reads < 10);
    seconds += std::exchange(reads, 0) > 0 ? 1 : 0;
  }
  lab.disk.inject({});
  REQUIRE(bytes > 2'000'000);
  CHECK(bytes * 86'400 / static_cast<std::uint64_t>(seconds) > 16'000'000'000);
}

TEST_CASE("a defragmentation keeps concurrent writes and compactions") {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    BackgroundLab lab(seed);
    lab.config.backend_batch_limit = 1;
    lab.config.backend_initial_mmap_bytes = 32 << 20;
    lab.start();
    REQUIRE(lab.server->put("0", "replaced").value());
    lab.write(250);
    lab.disk.inject([seed](const SimOp& op) -> std::optional<SimFault> {
      const bool late = op.kind == OpKind::kWrite && op.offset > (5 << 20);
      if (seed % 4 == 0 && late && op.path.ends_with(".tmp.0")) return SimFault::error(ENOSPC);
      if (seed == 1 && op.kind == OpKind::kMap) return SimFault::error(ENOMEM);
      return std::nullopt;
    });
    bool done = false;
    (*lab.server)->maintenance().defragment([&](const Result<>& r) { done = r.has_value(); });
    if (seed > 3) REQUIRE(lab.server->ask(Op::kCompaction, encode_body(CompactionRequest{9})));
    lab.write(5);
    CHECK(done);
    CHECK(lab.logged("defragmenting in place") == (seed % 4 == 0 || seed == 1));
    lab.disk.inject({});
    CHECK_FALSE((*lab.server)->store().compacting());
    lab.check_keys();
    lab.start();
    lab.check_keys();
  }
}

TEST_CASE("a member on SMB has its database after a crash at any step of two defragmentations") {
  BackgroundLab lab(1);
  lab.start();
  REQUIRE(lab.server->put("kept", "v").value());
  lab.disk.inject(truss::testing::refuse_to_replace(lab.disk));
  std::vector<std::unique_ptr<SimFileSystem>> crashed;
  SeededRandom random(1);
  lab.disk.observe([&](const SimOp& op) {
    if (op.kind != OpKind::kRename && op.kind != OpKind::kRemove && op.kind != OpKind::kSyncDir)
      return;
    crashed.push_back(lab.disk.clone());
    crashed.push_back(lab.disk.crashed(random));
  });
  for (int round = 0; round < 2; ++round) {
    bool done = false;
    (*lab.server)->maintenance().defragment([&](const Result<>& r) { done = r.has_value(); });
    REQUIRE(lab.world.run_until([&] { return done; }));
  }
  lab.disk.observe({});
  CHECK_FALSE(lab.logged("defragmenting in place"));
  lab.server.reset();
  int without_database = 0;
  for (const auto& disk : crashed) {
    without_database += exists(*disk, lab.config.dir().db) ? 0 : 1;
    disk->inject(truss::testing::refuse_to_replace(*disk));
    SimServer member(lab.world, *disk, lab.config);
    REQUIRE_MESSAGE(member.started(), member.error());
    REQUIRE(member.run_until_ready());
    CHECK(member.get("kept") == "v");
    CHECK_FALSE(member.logger().contains("the database is missing"));
    CHECK(disk->list(lab.config.dir().snap).value() == std::vector<std::string>{"db"});
  }
  CHECK(without_database >= 2);
}

TEST_CASE("a defragmentation erases deleted data, with an open snapshot and after a crash") {
  for (std::uint64_t seed = 0; seed < 12; ++seed) {
    BackgroundLab lab(seed);
    const bool in_place = seed % 2 == 1;
    lab.config.checkpoint_min_bytes = 16 << 10;
    lab.start();
    for (int i = 0; i < 10; ++i)
      REQUIRE(lab.server->put(std::to_string(i), std::string(9000, 's')).value());
    lab.write(20);
    auto snapshot = (*lab.server)->maintenance().open_snapshot().value();
    REQUIRE(lab.server->ask(Op::kCompaction, encode_body(CompactionRequest{31})));
    std::uint64_t writes = 0;
    lab.disk.inject([&](const SimOp& op) -> std::optional<SimFault> {
      if (op.kind != OpKind::kWrite) return std::nullopt;
      ++writes;
      if (in_place && op.path.ends_with(".tmp.0")) return SimFault::error(ENOSPC);
      return std::nullopt;
    });
    std::optional<bool> erased;
    const auto defragment = [&] {
      (*lab.server)->maintenance().defragment([&](const Result<>& r) { erased = r.has_value(); });
    };
    defragment();
    if (seed < 2) {
      lab.write(1);
      lab.world.run_for(40s);
      CHECK(erased == !in_place);
      std::string image(snapshot->size_bytes(), '\0');
      CHECK(snapshot->read_at(0, image));
    }
    snapshot.reset();
    if (seed >= 2) {
      lab.world.run_until([&] { return erased || writes >= 2 * seed; });
      lab.start();
    }
    defragment();
    lab.world.run_for(5s);
    lab.disk.inject({});
    CHECK(erased == true);
    CHECK(read_file(lab.disk, "/data/member/snap/db")->find("ssssssss") == std::string::npos);
    lab.check_keys();
  }
}

TEST_CASE("an automatic compaction that was due without a leader runs soon afterwards") {
  BackgroundLab lab;
  lab.config.auto_compaction = AutoCompaction::kRevision;
  lab.config.auto_compaction_retention = 1;
  lab.start();
  lab.write(5);
  lab.server.emplace(lab.world, lab.disk, lab.config);
  lab.server->hang_disk(true);
  lab.world.run_for(5min + 20s);
  lab.server->hang_disk(false);
  lab.world.run_for(20s);
  CHECK((*lab.server)->store().compact_revision() == 5);
}

}  // namespace
}  // namespace truss::server::testing
