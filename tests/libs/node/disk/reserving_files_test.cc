#include "truss/disk/reserving_files.h"

#include <doctest/doctest.h>

#include <cerrno>
#include <future>
#include <thread>

#include "sim_volume.h"
#include "truss/common/testing/sim_runtime.h"
#include "truss/test_support/temp_dir.h"
#include "truss/wal/maintenance.h"
#include "truss/wal/wal.h"

using namespace truss;
using namespace truss::disk;
using server::GrowingFile;

namespace {

constexpr std::uint64_t kMiB = 1 << 20;
constexpr std::uint64_t kVolumeBytes = 32 * kMiB;
constexpr server::ReserveTarget kTarget{4 * kMiB, kMiB, kMiB};

/// A volume with an empty database and its reserve.
struct ReservedVolume {
  ReservedVolume() {
    disk.inject([this](const truss::testing::SimOp& op) { return volume.account(disk, op); });
    start();
  }
  void start() {
    db.reset();
    files.emplace(disk, volume, [this] { on_pause(); });
    db = create("/db");
    REQUIRE(files->claim("/db", db->size().value()));
    files->hold(GrowingFile::kDatabase, "/", kTarget);
  }
  std::unique_ptr<File> create(const std::string& path) {
    return files->open(path, {.write = true, .create = true}).value();
  }
  server::DiskUsage usage(GrowingFile file = GrowingFile::kDatabase) {
    return files->usage(file, "/").value();
  }

  truss::testing::SimFileSystem disk;
  truss::testing::SimVolume volume{kVolumeBytes};
  std::function<void()> on_pause = [] { FAIL("a write waited"); };
  std::optional<ReservingFiles> files;
  std::unique_ptr<File> db;
};

/// A full copy-on-write volume, on which a copy shares the first MiB of the database and the WAL.
struct CopiedVolume : ReservedVolume {
  CopiedVolume() {
    volume.copy_on_write = CopyOnWrite::kIfShared;
    for (const char* path : {"/db", "/0.wal"}) {
      REQUIRE(create(path)->pwrite(std::string(kMiB, 'x'), 0));
      REQUIRE(files->claim(path, kMiB));
      volume.share(path, kMiB);
    }
    files->hold(GrowingFile::kDatabase, "/", kTarget);
    files->hold(GrowingFile::kWal, "/", {2 * kMiB, 0, kMiB});
    REQUIRE(create("/0.tmp")->allocate(3 * kMiB));
    volume.fill(false);
  }
  bool overwrite(const std::string& path) {
    return create(path)->pwrite(std::string(kMiB, 'y'), 0).has_value();
  }
  int count_overwrites(const std::string& path) {
    int count = 0;
    while (overwrite(path)) ++count;
    return count;
  }
};

}  // namespace

TEST_CASE_FIXTURE(ReservedVolume, "the reserve grows after a write or a sync, never during one") {
  server::ReserveTarget target = kTarget;
  disk.inject([&](const truss::testing::SimOp& op) {
    const std::uint64_t before = usage().held_bytes;
    target.held_bytes += kMiB;
    files->hold(GrowingFile::kDatabase, "/", target);
    CHECK(usage().held_bytes == before);
    return volume.account(disk, op);
  });
  REQUIRE(db->pwrite("page", 0));
  CHECK(usage().held_bytes == 5 * kMiB);
  REQUIRE(db->sync_data());
  CHECK(usage().held_bytes == 6 * kMiB);
  REQUIRE(db->sync());
  CHECK(usage().held_bytes == 7 * kMiB);
  disk.inject({});
}

TEST_CASE_FIXTURE(CopiedVolume, "overwrites of the database use its reserve, but not the WAL's") {
  CHECK(count_overwrites("/db") == 1 + 4);
  CHECK(usage().held_bytes == 0);
  CHECK(count_overwrites("/0.wal") == 3 + 2);
  CHECK(usage(GrowingFile::kWal).held_bytes == 0);
}

TEST_CASE_FIXTURE(CopiedVolume, "overwrites of the WAL use every reserve") {
  CHECK(count_overwrites("/0.wal") == 1 + 4 + 3 + 2);
}

TEST_CASE_FIXTURE(CopiedVolume, "a repair at startup uses the reserve before it is claimed") {
  db.reset();
  files.emplace(disk, volume);
  volume.fill(false);
  for (const GrowingFile file : {GrowingFile::kDatabase, GrowingFile::kWal})
    files->hold(file, "/", kTarget);
  CHECK(count_overwrites("/db") == 4);
  CHECK(count_overwrites("/0.wal") == 3 + 2);
}

TEST_CASE_FIXTURE(CopiedVolume,
                  "a write that waits is reported, and the reserve returns afterwards") {
  on_pause = [&] {
    CHECK(usage().write_waits);
    CHECK_FALSE(usage(GrowingFile::kWal).write_waits);
    volume.unfill();
  };
  for (int occurrence = 0; occurrence < 2; ++occurrence) {
    files->allow_waiting(false);
    CHECK(count_overwrites("/db") == 1 + 4);
    files->allow_waiting(true);
    CHECK(overwrite("/db"));
    CHECK_FALSE(usage().write_waits);
    files->hold(GrowingFile::kDatabase, "/", kTarget);
    volume.fill(false);
  }
}

TEST_CASE_FIXTURE(CopiedVolume, "after a snapshot, the unnamed files remain, but not for puts") {
  volume.copy_on_write = CopyOnWrite::kAlways;
  volume.share("/db", kVolumeBytes);
  CHECK(db->pwrite("page", 0));
  CHECK(usage().free_bytes == 0);
  CHECK(files->claim("/db", 5 * kMiB + kMiB / 2));
  CHECK(count_overwrites("/db") == 0);
}

TEST_CASE_FIXTURE(CopiedVolume,
                  "defragmentation is refused only for shared blocks on a full volume") {
  CHECK_FALSE(files->permit_rewrite("/db"));
  volume.unfill();
  CHECK(files->permit_rewrite("/db"));
  volume.fill(false);
  volume.share("/db", 0);
  CHECK(files->permit_rewrite("/db"));
}

TEST_CASE("releasing blocks never changes a file") {
  const test_support::TempDir dir;
  const std::string path = join_path(dir.path(), "db");
  std::string contents(kMiB, '\0');
  contents[kMiB / 2 - 1] = 'x';
  PosixFileSystem files;
  const auto file = files.open(path, {.write = true, .create = true}).value();
  REQUIRE(file->pwrite(contents, 0));
  const auto blocks = PosixVolumes().open_blocks(path).value();
  CHECK_FALSE(blocks->release(0, kMiB / 2));
  (void)blocks->release(kMiB / 2, kMiB);  // Some file systems cannot free blocks.
  std::string after(2 * kMiB, '?');
  after.resize(file->pread(after, 0).value());
  CHECK((after == contents));
}

TEST_CASE_FIXTURE(ReservedVolume, "the reserve survives a restart and a greedy program") {
  CHECK(db->size().value() == 0);
  volume.fill(true);
  start();
  CHECK(usage().held_bytes == 4 * kMiB);
  CHECK(files->claim("/db", 4 * kMiB));
  CHECK(db->pwrite(std::string(4 * kMiB, 'x'), 0));
  const auto refused = files->claim("/db", 5 * kMiB);
  REQUIRE_FALSE(refused);
  CHECK(is_out_of_space(refused.error()));
}

TEST_CASE_FIXTURE(ReservedVolume, "a truncation of the database does not give its reserve away") {
  REQUIRE(files->claim("/db", 8 * kMiB));
  REQUIRE(db->pwrite(std::string(8 * kMiB, 'x'), 0));
  volume.fill(false);
  REQUIRE(files->claim("/db", kMiB));
  REQUIRE(db->truncate(kMiB));
  CHECK(usage().held_bytes == 4 * kMiB);
  CHECK(usage().free_bytes == 3 * kMiB);
}

TEST_CASE_FIXTURE(ReservedVolume, "a small file uses the reserve, but a received database cannot") {
  volume.fill(false);
  CHECK_FALSE(create("/tmp1")->pwrite("database", 0));
  CHECK(create("/1.snap")->pwrite("snapshot", 0));
  CHECK(usage().held_bytes == 4 * kMiB);
}

TEST_CASE_FIXTURE(ReservedVolume, "a WAL write that fits nowhere waits for space") {
  volume.fill(true);
  const auto segment = create("/0.wal");
  CHECK_FALSE(segment->pwrite("record", 0));
  int pauses = 0;
  on_pause = [&] {
    if (++pauses == 3) volume.unfill();
  };
  files->allow_waiting(true);
  CHECK(segment->pwrite("record", 0));
  CHECK(pauses == 3);
}

TEST_CASE_FIXTURE(ReservedVolume, "a sync that finds the disk full is not retried") {
  int syncs = 0;
  files->allow_waiting(true);
  disk.inject([&](const truss::testing::SimOp& op) -> std::optional<truss::testing::SimFault> {
    if (!is_sync(op.kind)) return std::nullopt;
    ++syncs;
    return truss::testing::SimFault::error(ENOSPC);
  });
  CHECK_FALSE(db->sync_data());
  CHECK(syncs == 1);
}

TEST_CASE_FIXTURE(ReservedVolume, "the next WAL segment gets as many blocks as can be spared") {
  REQUIRE(files->claim("/0.wal", 0));
  files->hold(GrowingFile::kWal, "/", {kMiB, 0, kMiB});
  const auto segment = create("/0.tmp");
  REQUIRE(segment->allocate(8 * kMiB));
  CHECK(usage(GrowingFile::kWal).held_bytes == 9 * kMiB);
  REQUIRE(segment->truncate(0));
  REQUIRE(segment->allocate(kVolumeBytes));
  CHECK(segment->size().value() == kVolumeBytes);
  CHECK(usage(GrowingFile::kWal).held_bytes == 2 * kMiB);
  volume.fill(true);
  REQUIRE(segment->truncate(0));
  CHECK_FALSE(segment->allocate(8 * kMiB));
  CHECK(usage(GrowingFile::kWal).held_bytes == kMiB);
}

TEST_CASE("a deferred segment has the reserve, and all its blocks once it is the tail") {
  truss::testing::SimFileSystem disk;
  truss::testing::SimVolume volume(server::kAmpleFreeBytes);
  disk.inject([&](const truss::testing::SimOp& op) { return volume.account(disk, op); });
  ReservingFiles files(disk, volume);
  files.hold(GrowingFile::kWal, "/", {kMiB, 0, kMiB, true});
  const auto segment = files.open("/0.tmp", {.write = true, .create = true}).value();
  REQUIRE(segment->allocate(8 * kMiB));
  CHECK(segment->size().value() == 8 * kMiB);
  CHECK(volume.used_bytes() == kMiB);
  REQUIRE(files.rename("/0.tmp", "/0.wal"));
  CHECK(volume.used_bytes() == 8 * kMiB);
}

TEST_CASE("the sector size is the device's physical one, and a whole block if in doubt") {
  const auto sector = [](ByteView physical, ByteView minimum_io) {
    truss::testing::SimFileSystem sysfs;
    REQUIRE(make_dirs(sysfs, "/8:0/queue"));
    for (const auto& [name, text] :
         {std::pair("physical_block_size", physical), std::pair("minimum_io_size", minimum_io)}) {
      if (text.empty()) continue;
      REQUIRE(sysfs.open(join_path("/8:0/queue", name), {.write = true, .create = true})
                  .value()
                  ->pwrite(text, 0));
    }
    return device_sector_bytes(sysfs, "/8:0");
  };
  CHECK(sector("512\n", "512\n") == 512);
  CHECK(sector("512\n", "0\n") == 512);
  CHECK(sector("4096\n", "512\n") == 4096);
  CHECK(sector("512\n", "65536\n") == 4096);
  CHECK(sector("520\n", "520\n") == 4096);
  CHECK(sector("", "512\n") == 4096);
}

TEST_CASE_FIXTURE(ReservedVolume, "after a restart, a full WAL continues in its leftover segment") {
  truss::testing::SimRuntime world(1);
  truss::testing::SimMember member(world, "m");
  const auto allocator = member.make_executor("allocator");
  const wal::Options options{
      .segment_bytes = 2 * kMiB, .allocator = allocator.get(), .sync_record = false};
  const auto write = [&](wal::Wal& log, std::uint64_t index) {
    const raft::Entry entry{raft::Term(1), raft::Index(index), raft::EntryType::kNormal,
                            SharedBytes::copy(std::string(kMiB + kMiB / 2, 'x'))};
    log.save({raft::Term(1), raft::kNoNode, entry.index}, {&entry, 1});
    world.run_for(std::chrono::seconds(1));
  };
  files->hold(GrowingFile::kWal, "/", {kMiB, 0, kMiB});
  write(*wal::Wal::create(*files, member.process(), "/wal", "metadata", options).value(), 1);
  volume.fill(true);
  start();
  files->hold(GrowingFile::kWal, "/", {kMiB, 0, kMiB});
  write(*wal::open_and_read(*files, member.process(), "/wal", {}, options).value().wal, 2);
  CHECK(wal::open_and_read(*files, member.process(), "/wal", {}, options)
            .value()
            .contents.entries.size() == 2);
}

TEST_CASE_FIXTURE(ReservedVolume, "a power failure during a cut leaves the WAL a reserve") {
  struct Crashed {
    std::unique_ptr<truss::testing::SimFileSystem> disk;
    truss::testing::SimVolume volume;
  };
  truss::testing::SimRuntime world(1);
  truss::testing::SimMember member(world, "m");
  const auto allocator = member.make_executor("allocator");
  const wal::Options options{
      .segment_bytes = 64 << 10, .allocator = allocator.get(), .sync_record = false};
  const auto write = [](wal::Wal& log, std::uint64_t index, std::size_t bytes) {
    const raft::Entry entry{raft::Term(1), raft::Index(index), raft::EntryType::kNormal,
                            SharedBytes::copy(std::string(bytes, 'x'))};
    log.save({raft::Term(1), raft::kNoNode, entry.index}, {&entry, 1});
  };
  files->hold(GrowingFile::kWal, "/", {kMiB, 0, kMiB});
  const auto log = wal::Wal::create(*files, member.process(), "/wal", "metadata", options).value();
  write(*log, 1, 100);
  world.run_for(std::chrono::seconds(1));
  files->hold(GrowingFile::kWal, "/", {kMiB, 0, kMiB});
  volume.fill(true);
  SeededRandom random(1);
  std::vector<Crashed> crashes;
  disk.observe([&](const truss::testing::SimOp&) {
    for (int i = 0; i < 8; ++i) crashes.push_back({disk.crashed(random), volume});
  });
  write(*log, 2, options.segment_bytes);
  disk.observe({});

  for (Crashed& crash : crashes) {
    crash.volume.recount(*crash.disk);
    crash.disk->inject([&](const auto& op) { return crash.volume.account(*crash.disk, op); });
    ReservingFiles restarted(*crash.disk, crash.volume, on_pause);
    restarted.hold(GrowingFile::kWal, "/", {kMiB, 0, kMiB});
    wal::Options reopening = options;
    reopening.allocator = nullptr;
    auto opened = wal::open_and_read(restarted, member.process(), "/wal", {}, reopening).value();
    opened.wal->save_snapshot({raft::Index(1), raft::Term(1)}, nullptr);
    write(*opened.wal, opened.contents.entries.size() + 1, 8192);
    CHECK(opened.wal->durable_index() == raft::Index(opened.contents.entries.size() + 1));
  }
}

TEST_CASE_FIXTURE(ReservedVolume, "the repair of a torn tail leaves the WAL its reserve") {
  truss::testing::SimRuntime world(1);
  truss::testing::SimMember member(world, "m");
  const wal::Options options{.segment_bytes = 2 * kMiB, .sync_record = false};
  const auto open = [&] {
    return wal::open_and_read(*files, member.process(), "/wal", {}, options).value();
  };
  files->hold(GrowingFile::kWal, "/", {kMiB, 0, kMiB});
  REQUIRE(wal::Wal::create(*files, member.process(), "/wal", "metadata", options));
  const auto tail = open().contents.report;
  const std::string half_a_record("\0\x08\0\0\0\0\0\0\x08\x02\x10\x01", 12);
  REQUIRE(create(tail.tail_path)->pwrite(half_a_record, tail.tail_offset));

  REQUIRE(wal::repair(*files, "/wal"));
  volume.fill(true);
  start();
  const auto opened = open();
  CHECK_FALSE(opened.repaired);
  const raft::Entry entry{raft::Term(1), raft::Index(1), raft::EntryType::kNormal,
                          SharedBytes::copy(std::string(8192, 'x'))};
  opened.wal->save({raft::Term(1), raft::kNoNode, entry.index}, {&entry, 1});
  CHECK(opened.wal->durable_index() == entry.index);
}

TEST_CASE_FIXTURE(ReservedVolume, "the reserve never fills the disk itself") {
  files->hold(GrowingFile::kDatabase, "/", {kVolumeBytes, 0, kMiB});
  CHECK(usage().free_bytes == kMiB);
}

TEST_CASE_FIXTURE(ReservedVolume, "a quota and a lack of inodes are reported while they last") {
  volume.quota_bytes = volume.used_bytes();
  volume.free_inodes = 0;
  REQUIRE(files->claim("/db", kMiB));
  files->hold(GrowingFile::kDatabase, "/", kTarget);
  CHECK(usage().over_quota);
  CHECK(usage().lacks_inodes);
  volume.quota_bytes = volume.free_inodes = UINT64_MAX;
  files->hold(GrowingFile::kDatabase, "/", kTarget);
  CHECK_FALSE(usage().over_quota);
  CHECK_FALSE(usage().lacks_inodes);
}

namespace {

/// A volume on which allocations hang until the test lets them continue.
class HangingVolume final : public Volumes {
 public:
  VolumeId volume_of(const std::string&) override { return 1; }
  std::size_t sector_bytes(const std::string&) override { return 512; }
  Result<VolumeSpace> space(const std::string&) override {
    return VolumeSpace{kVolumeBytes, kVolumeBytes};
  }
  Result<std::unique_ptr<FileBlocks>> open_blocks(const std::string&) override {
    return std::make_unique<Blocks>(*this);
  }
  Result<std::unique_ptr<FileBlocks>> create_unnamed(const std::string& dir) override {
    return open_blocks(dir);
  }

  std::promise<void> entered;
  std::promise<void> resume;

 private:
  struct Blocks final : FileBlocks {
    explicit Blocks(HangingVolume& owner) : volume(owner) {}
    Result<> allocate(std::uint64_t, std::uint64_t) override {
      if (!volume.has_hung_.exchange(true)) {
        volume.entered.set_value();
        volume.resume.get_future().wait();
      }
      return {};
    }
    Result<std::uint64_t> allocated_bytes() override { return 0; }
    Result<> release(std::uint64_t, std::uint64_t) override { return {}; }
    bool is_shared() override { return false; }
    HangingVolume& volume;
  };

  std::atomic<bool> has_hung_{false};
};

}  // namespace

TEST_CASE("a hung allocation blocks neither measurements nor later targets") {
  server::ReserveTarget target = kTarget;
  SUBCASE("of an unnamed file") {}
  SUBCASE("of the database") { target.small_file_bytes = 0; }
  ThreadRuntime runtime;
  truss::testing::SimFileSystem sim_files;
  HangingVolume volume;
  ReservingFiles files(sim_files, volume, {}, &runtime);
  REQUIRE(files.claim("/db", 0));
  files.allow_waiting(true);
  files.hold(GrowingFile::kDatabase, "/", target);
  volume.entered.get_future().wait();
  files.hold(GrowingFile::kDatabase, "/", target);
  CHECK(files.usage(GrowingFile::kDatabase, "/").value().held_bytes == 0);
  volume.resume.set_value();
  while (files.usage(GrowingFile::kDatabase, "/").value().held_bytes < target.held_bytes) {
    std::this_thread::yield();
  }
}
