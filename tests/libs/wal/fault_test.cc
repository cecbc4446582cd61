#include <doctest/doctest.h>

#include "test_log.h"
#include "truss/common/forwarding_files.h"
#include "truss/common/testing/sweep.h"

using namespace truss;
using namespace truss::wal;
using testing::SimFileSystem;
using testing::Verdict;

// Each call of the file system fails in turn: a value or the end of the process, never a lost
// entry.
namespace {

constexpr const char* kDir = "/data/wal";

struct Run {
  std::uint64_t acknowledged = 0;

  Options options() const {
    Options out;
    out.segment_bytes = 2048;
    return out;
  }

  /// Creates or reopens a log and saves some entries; cuts on the way.
  Result<> work(SimFileSystem& disk, Process& process) {
    std::unique_ptr<Wal> wal;
    if (has_wal(disk, kDir)) {
      TRUSS_ASSIGN(auto opened, open_and_read(disk, process, kDir, {}, options()));
      wal = std::move(opened.wal);
    } else {
      TRUSS_ASSIGN(wal, Wal::create(disk, process, kDir, "meta", options()));
    }
    for (std::uint64_t i = wal->last_index().value() + 1; i <= 12; ++i) {
      wal->save(hard_state(1, 1, i - 1), std::vector{entry(1, i, std::string(400, 'x'))});
      acknowledged = i;
    }
    wal->save_snapshot(mark(12, 1), nullptr);
    wal->close();
    return {};
  }
};

/// Entries before the first damage.
std::uint64_t intact_entries(SimFileSystem& disk) {
  const auto names = list_segments(disk, kDir).value();
  std::vector<std::unique_ptr<File>> files;
  std::vector<SegmentSource> sources;
  for (const SegmentName& name : names) {
    files.push_back(disk.open(join_path(kDir, name.file_name()), {}).value());
    sources.push_back({name.file_name(), files.back().get()});
  }
  LogReader reader(sources);
  Record record;
  std::uint64_t entries = 0;
  while (reader.next(record).value_or(false)) {
    entries += record.type == RecordType::kEntry ? 1 : 0;
  }
  return entries;
}

}  // namespace

TEST_CASE("any call may fail: what was acknowledged is still there, after a crash too") {
  Run run;
  testing::FaultSweep faults;
  faults.make_disk = [&] {
    run = {};
    auto disk = std::make_unique<SimFileSystem>();
    REQUIRE(disk->make_dir("/data").has_value());
    REQUIRE(disk->sync_dir("/").has_value());
    return disk;
  };
  faults.run = [&](SimFileSystem& disk) -> Verdict {
    testing::SimProcess process;
    static_cast<void>(run.work(disk, process));  // an error value is an answer
    return {};
  };
  std::uint64_t seed = 0;
  faults.check = [&](SimFileSystem& disk) -> Verdict {
    SeededRandom random(++seed);
    disk.crash(random);
    testing::SimProcess process;
    if (!has_wal(disk, kDir)) return run.acknowledged == 0 ? "" : "the log is gone";
    const auto opened = open_and_read(disk, process, kDir, {}, run.options());
    const std::uint64_t found = opened ? opened->contents.entries.size() : intact_entries(disk);
    // A write that failed in the middle of a sector is refused, not guessed about, as etcd does.
    if (!opened && opened.error().message.find("crc mismatch") == std::string::npos) {
      return opened.error().message;
    }
    return found >= run.acknowledged ? "" : "lost " + std::to_string(run.acknowledged - found);
  };
  const auto outcome = faults.sweep();
  CHECK_MESSAGE(outcome.failures == 0, outcome.report);
  CHECK(outcome.runs > 100);
}

TEST_CASE("a log whose write failed can still be closed, as a teardown does") {
  TestLog log;
  log.create();
  log.save({entry(1, 1, "first")}, hard_state(1, 1, 0));
  const auto fail_writes = [](const testing::SimOp& op) -> std::optional<testing::SimFault> {
    if (op.kind != testing::OpKind::kWrite) return std::nullopt;
    return testing::SimFault::error(EIO);
  };
  log.fs.inject(fail_writes);
  CHECK_THROWS_AS(log.save({entry(1, 2, "second")}), testing::SimDeath);
  log.fs.inject({});
  log.wal->append(hard_state(2, 1, 1), {});
  log.wal->close();
}

namespace {

/// A log whose entry 2 can be read, but is not on disk because its sync has failed.
struct LogAfterFailedSync : TestLog {
  void fail_sync(bool with_record) {
    create(encode_identity({raft::NodeId(1), 2}));
    if (with_record) wal->record_syncs();
    save({entry(1, 1, "first")}, hard_state(1, 1, 0));
    fs.inject([](const testing::SimOp& op) -> std::optional<testing::SimFault> {
      if (op.kind != testing::OpKind::kSyncData) return std::nullopt;
      return testing::SimFault::error(EIO);
    });
    CHECK_THROWS_AS(save({entry(1, 2, std::string(5000, 'x'))}), testing::SimDeath);
    fs.inject({});
  }
};

/// A file system with direct reads, which must be aligned and return only what is on the disk.
class DirectReads final : public ForwardingFileSystem {
 public:
  explicit DirectReads(testing::SimFileSystem& cached) : ForwardingFileSystem(cached) {
    SeededRandom random(1);
    disk_ = cached.crashed(random, testing::CrashStyle::kLoseAll);
    disk_->inject([](const testing::SimOp& op) -> std::optional<testing::SimFault> {
      if (op.kind != testing::OpKind::kRead || (op.offset | op.length) % kDirectAlign == 0)
        return std::nullopt;
      return testing::SimFault::error(EINVAL);
    });
  }
  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override {
    if (options.direct && !options.write) return disk_->open(path, options);
    return ForwardingFileSystem::open(path, options);
  }

 private:
  std::unique_ptr<testing::SimFileSystem> disk_;
};

}  // namespace

TEST_CASE_FIXTURE(LogAfterFailedSync,
                  "with direct I/O, only what the disk lacks is written again") {
  SUBCASE("with a sync record") { fail_sync(true); }
  SUBCASE("without one") { fail_sync(false); }
  wal.reset();
  for (const int expected : {1, 0}) {
    DirectReads files(fs);
    int writes = 0;
    fs.observe([&](const testing::SimOp& op) { writes += op.kind == testing::OpKind::kWrite; });
    CHECK(open_and_read(files, process, dir, {}, options).value().contents.entries.size() == 2);
    fs.observe({});
    CHECK(writes == expected);
  }
}

TEST_CASE_FIXTURE(LogAfterFailedSync, "what a log returns after a failed sync is on disk") {
  SUBCASE("with a sync record") { fail_sync(true); }
  SUBCASE("without one") { fail_sync(false); }
  REQUIRE(reopen().entries.size() == 2);
  save({entry(1, 3, "third")});
  wal.reset();
  SeededRandom random(1);
  fs.crash(random, testing::CrashStyle::kLoseAll);
  const auto opened = open_and_read(fs, process, dir, {}, options);
  REQUIRE(opened);
  CHECK(opened->contents.entries.size() == 3);
}

TEST_CASE_FIXTURE(LogAfterFailedSync, "a log does not continue after records that have vanished") {
  fail_sync(true);
  const ReadResult log = read_log(fs, dir, {}).value();
  overwrite(kFirstSegment, std::string(512, '\0'), 1024);  // The kernel has dropped a page.
  open();
  CHECK_FALSE(wal->resume_after(log));
}

TEST_CASE("a log that its sync record confirms is not written again") {
  TestLog log;
  log.create(encode_identity({raft::NodeId(1), 2}));
  log.wal->record_syncs();
  log.save({entry(1, 1, "first")}, hard_state(1, 1, 0));
  int writes = 0;
  log.fs.observe([&](const testing::SimOp& op) { writes += op.kind == testing::OpKind::kWrite; });
  CHECK(log.reopen().entries.size() == 1);
  log.fs.observe({});
  CHECK(writes == 0);
}
