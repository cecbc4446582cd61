#include "truss/mvcc/checkpoint.h"

#include <cerrno>
#include <random>

#include "checkpoint/catalog.h"
#include "checkpoint_comparison.h"
#include "counting_process.h"
#include "fixture.h"
#include "truss/bolt/verify.h"
#include "truss/common/coding.h"

namespace truss::mvcc {
namespace {

constexpr const char* kCheckpointDir = "/data/checkpoint";
constexpr const char* kCheckpointedDb = "/data/db";

/// A store with a checkpoint writer. It counts the bytes that are written to the disk.
struct CheckpointedStore : Fixture {
  explicit CheckpointedStore(int keys = 300, std::size_t value_bytes = 3000) {
    disk.inject([this](const testing::SimOp& op) -> std::optional<testing::SimFault> {
      if (op.kind == testing::OpKind::kWrite)
        (op.path.ends_with(".index") ? checkpoint_bytes : database_bytes) += op.length;
      return std::nullopt;
    });
    for (int i = 0; i < keys; ++i)
      put("key" + std::to_string(i), "<" + std::to_string(i) + ">" + std::string(value_bytes, 'v'));
    backend->force_commit();
    put("key0", "A start always verifies the pages of the last commit.");
    backend->force_commit();
    start_writer();
    settle();
  }
  ~CheckpointedStore() {
    kill_writer();
    shut();
  }
  CheckpointedStore(const CheckpointedStore&) = delete;
  CheckpointedStore& operator=(const CheckpointedStore&) = delete;

  void start_writer(LoadedIndex* loaded = nullptr) {
    executor = world.make_executor("checkpoint");
    writer.reset(new CheckpointWriter({disk, *executor, world.clock(), process, logger, *backend,
                                       *store, kCheckpointDir, 64 << 10},
                                      loaded));
  }
  void kill_writer() {
    if (executor) executor->stop();
    writer.reset();
  }
  void settle() { world.run_for(std::chrono::seconds(3)); }

  // These work on a copy, because the store has locked the database.
  Result<LoadedCheckpoint> load() {
    copy = disk.clone();
    return load_checkpoint(*copy, kCheckpointDir, kCheckpointedDb);
  }
  std::string difference() {
    const auto found =
        compare_checkpoint_with_rebuild(*disk.clone(), kCheckpointDir, kCheckpointedDb);
    return found ? *found : found.error().message;
  }

  /// Restarts with the checkpoint, and without finishing it first.
  void restart() {
    kill_writer();
    shut();
    const LoadedCheckpoint loaded = load_checkpoint(disk, kCheckpointDir, kCheckpointedDb).value();
    backend_options.hints.reachable = loaded.root.pages.get();
    options.loaded_index = loaded.index.get();
    open();
    backend_options.hints.reachable = nullptr;
    options.loaded_index = nullptr;
    start_writer(loaded.index.get());
  }

  void flip(const std::string& path, std::uint64_t offset) {
    const char byte = static_cast<char>(read_file(disk, path).value().at(offset) ^ 1);
    REQUIRE(disk.open(path, {.write = true}).value()->pwrite({&byte, 1}, offset));
  }
  void corrupt_key(int i) {
    flip(kCheckpointedDb,
         read_file(disk, kCheckpointedDb).value().find("<" + std::to_string(i) + ">v") + 20);
  }
  std::vector<std::uint64_t> segments() {
    return list_checkpoint_segments(disk, kCheckpointDir).value();
  }

  CountingProcess process;
  std::unique_ptr<Executor> executor;
  std::unique_ptr<CheckpointWriter> writer;
  std::unique_ptr<testing::SimFileSystem> copy;
  std::uint64_t checkpoint_bytes = 0;
  std::uint64_t database_bytes = 0;
};

void change_randomly(CheckpointedStore& f, std::mt19937& random) {
  const std::string key = "key" + std::to_string(random() % 400);
  const auto choice = random() % 200;
  if (choice < 160) {
    const auto lease = static_cast<std::int64_t>(random() % 4) - 1;
    f.put(key, std::string(random() % 8 == 0 ? 9000 : random() % 300, 'w'), LeaseId{lease});
  } else if (choice < 196) {
    f.del(key, random() % 8 == 0 ? key + "9" : "");
  } else if (choice < 199) {
    (void)f.store->compact(f.store->current_revision() - static_cast<int>(random() % 50));
  } else {
    f.backend->defragment([](const Result<>&) {});
  }
}

/// Long random keys without values make the largest segments.
void put_long_keys(CheckpointedStore& f, std::mt19937& random, int count) {
  for (int i = 0; i < count; ++i) {
    std::string key(500, 'k');
    for (char& c : key) c = static_cast<char>(random());
    f.put(key, "");
  }
}

TEST_CASE("checkpoint: a start reads no leaf that the checkpoint describes") {
  CheckpointedStore f;
  const auto before = f.pairs({.key = kAll, .range_end = kAll});
  const LoadedCheckpoint loaded = f.load().value();
  CHECK(loaded.read_bytes == 0);
  CHECK(loaded.skipped_bytes > 300 * 3000);
  CHECK(f.difference() == "");
  f.corrupt_key(7);
  f.restart();
  CHECK(f.store->live_keys() == before.size());
  CHECK(f.store->range({.key = "key7"}).error().code == Code::kCorruption);
  CHECK(f.get({.key = "key200"}).kvs.at(0)->value.starts_with("<200>"));
}

TEST_CASE("checkpoint: one of any age gives the index and the free pages of the present tree") {
  for (std::uint32_t seed = 1; seed <= 4; ++seed) {
    CheckpointedStore f;
    std::mt19937 random(seed);
    int loads = 0;
    for (int round = 0; round < 25; ++round) {
      if (seed % 2 == 0 && round % 5 == 1) f.kill_writer();
      for (int i = 0; i < 25; ++i) change_randomly(f, random);
      f.backend->force_commit();
      f.world.run_for(std::chrono::milliseconds(random() % 2 == 0 ? 5 : 1200));
      if (!f.load()) continue;  // No described leaf is left.
      ++loads;
      REQUIRE(f.difference() == "");
      if (round % 5 == 4) f.restart();
    }
    CHECK(loads >= 10);
    CHECK(bolt::verify(f.backend->committed()->tx()).empty());
  }
}

TEST_CASE("checkpoint: the leaves of a corrupt, truncated or missing segment are read instead") {
  CheckpointedStore f;
  for (int i = 0; i < 100; ++i) f.put("later" + std::to_string(i), std::string(3000, 'l'));
  f.settle();
  f.kill_writer();
  REQUIRE(f.segments().size() == 2);
  const std::string path = checkpoint_segment_path(kCheckpointDir, f.segments().front());
  SUBCASE("corrupt") { f.flip(path, 100); }
  SUBCASE("truncated") { REQUIRE(f.disk.open(path, {.write = true}).value()->truncate(3)); }
  SUBCASE("missing") { REQUIRE(f.disk.remove(path)); }
  CHECK(f.load().value().read_bytes > 100 * 3000);
  CHECK(f.difference() == "");
  f.restart();
  f.settle();
  CHECK(f.load().value().read_bytes == 0);
  CHECK(f.segments().size() == 2);
}

TEST_CASE("checkpoint: one without an intact segment is reported as corrupt, not as absent") {
  CheckpointedStore f;
  f.kill_writer();
  for (const auto number : f.segments())
    f.flip(checkpoint_segment_path(kCheckpointDir, number), 100);
  CHECK(f.load().error().code == Code::kCorruption);
}

TEST_CASE("checkpoint: it is not used for a database that is older or that etcd has written") {
  CheckpointedStore f;
  std::string replacement = read_file(f.disk, kCheckpointedDb).value();
  for (int i = 0; i < 100; ++i) f.put("later", std::string(3000, 'l'));
  f.settle();
  f.kill_writer();
  f.shut();
  SUBCASE("older") {}
  SUBCASE("without the root checksum") {
    replacement = read_file(f.disk, kCheckpointedDb).value();
    for (const std::size_t page : {0, 4096})
      replacement.replace(page + bolt::kMetaBytes, 32, 32, 0);
  }
  REQUIRE(f.load());
  REQUIRE(f.disk.open(kCheckpointedDb, {.write = true}).value()->pwrite(replacement, 0));
  CHECK(f.load().error().code == Code::kFailedPrecondition);
}

TEST_CASE("checkpoint: without its marker, it is used again only for leaves verified since") {
  CheckpointedStore f;
  f.corrupt_key(7);
  REQUIRE(f.load());
  REQUIRE(f.disk.remove(checkpoint_marker(kCheckpointDir)));
  CHECK_FALSE(f.load());
  for (int i = 0; i < 100; ++i) f.put("later", std::string(3000, 'l'));
  f.settle();
  CHECK(f.segments().empty());
  CHECK_FALSE(f.load());
}

TEST_CASE("checkpoint: the warm-up finds corruption in a leaf that the start has skipped") {
  CheckpointedStore f;
  int found = 0;
  f.backend_options.warm_cache = true;
  f.corrupt_key(250);
  f.restart();
  SUBCASE("nothing has read the leaf") {}
  SUBCASE("a read has found it before there was a listener") {
    REQUIRE_FALSE(f.store->range({.key = "key250"}));
  }
  f.settle();
  f.backend->set_corruption_listener([&found](const bolt::Corruption&) { ++found; });
  f.settle();
  CHECK(found == 1);
}

TEST_CASE("checkpoint: it is not used if a described leaf of the last commit is lost") {
  CheckpointedStore f;
  REQUIRE(f.load().value().read_bytes == 0);
  const std::string bytes = read_file(f.disk, kCheckpointedDb).value();
  std::uint64_t page = bytes.find("A start always verifies") / 4096;
  while (load_le<std::uint64_t>(&bytes.at(page * 4096)) != page) --page;  // an overflow page
  const auto file = f.disk.open(kCheckpointedDb, {.write = true}).value();
  REQUIRE(file->pwrite(std::string(4096, '\0'), page * 4096));
  const auto loaded = f.load();
  REQUIRE_FALSE(loaded);
  CHECK(loaded.error().code == Code::kCorruption);
}

TEST_CASE("checkpoint: it gives up its space if a segment cannot be created or written") {
  for (const auto failing : {testing::OpKind::kCreate, testing::OpKind::kWrite}) {
    CheckpointedStore f;
    f.disk.inject([failing](const testing::SimOp& op) -> std::optional<testing::SimFault> {
      if (op.kind != failing || !op.path.ends_with(".index")) return std::nullopt;
      return testing::SimFault{ENOSPC};
    });
    for (int i = 0; i < 100; ++i) f.put("later", std::string(3000, 'l'));
    f.settle();
    CHECK(f.segments().empty());
  }
}

TEST_CASE("checkpoint: it adds at most 5% to the writes, and nothing when the store is idle") {
  CheckpointedStore f(0);  // Earlier writes would have earned credit.
  f.checkpoint_bytes = f.database_bytes = 0;
  const std::uint64_t earlier_puts = f.store->counters().put_bytes;
  std::mt19937 random(1);
  for (int round = 0; round < 180; ++round) {
    const std::uint64_t before = f.checkpoint_bytes;
    put_long_keys(f, random, 10);
    f.world.run_for(std::chrono::milliseconds(300));
    // A segment may overdraw the budget, but it begins only when the earlier ones are paid for.
    const std::uint64_t writes = f.database_bytes + f.store->counters().put_bytes - earlier_puts;
    if (f.checkpoint_bytes != before) CHECK(before <= writes / 20);
  }
  f.settle();
  CHECK(f.segments().size() > 2);
  const std::uint64_t written = f.checkpoint_bytes;
  f.world.run_for(std::chrono::minutes(5));
  CHECK(f.checkpoint_bytes == written);
  f.executor->stop();
  f.writer->finish();
  CHECK(f.load().value().read_bytes == 0);
}

TEST_CASE("checkpoint: under writes, only a step that reads from the disk pauses") {
  CheckpointedStore f;
  bool cached = false;
  std::uint64_t* counter = nullptr;
  SUBCASE("cached") { cached = true; }
  SUBCASE("on a block device") { counter = &f.process.io.bytes_read; }
  SUBCASE("on a file system that does not count its reads") { counter = &f.process.io.sleeps; }
  for (int i = 0; i < 100; ++i) f.put("new" + std::to_string(i), std::string(3000, 'v'));
  f.backend->force_commit();

  Duration took{};
  bool written = false;
  f.disk.inject([&](const testing::SimOp& op) -> std::optional<testing::SimFault> {
    written = written || (op.kind == testing::OpKind::kWrite && op.path.ends_with(".index"));
    if (op.kind != testing::OpKind::kRead) return std::nullopt;
    f.world.clock().advance(std::chrono::microseconds(500));
    took += std::chrono::microseconds(500);
    if (counter != nullptr) *counter += op.length;
    return std::nullopt;
  });
  IoBudget& budget = f.backend->io_budget();
  for (int i = 0; i < 3000 && !written; ++i) {
    budget.record_wal_sync(f.world.clock().now(), f.world.clock().now());
    f.world.run_for(std::chrono::milliseconds(1));
  }
  f.disk.inject([](const testing::SimOp&) -> std::optional<testing::SimFault> { return {}; });
  REQUIRE(written);
  const MonoTime now = f.world.clock().now();
  const Duration pause = budget.charge(IoBudget::Priority::kPrompt, {}, now, now) - now;
  CHECK((cached ? pause == Duration() : pause > 7 * took));
}

TEST_CASE("checkpoint: a step pauses after old leaves, but not after cached new ones") {
  CheckpointedStore f;
  bool old_leaves = false;
  SUBCASE("new") {}
  SUBCASE("old") {
    old_leaves = true;
    REQUIRE(f.disk.remove(checkpoint_marker(kCheckpointDir)));
  }
  bool written = false;
  f.disk.inject([&](const testing::SimOp& op) -> std::optional<testing::SimFault> {
    if (op.kind != testing::OpKind::kWrite || !op.path.ends_with(".index")) return std::nullopt;
    f.world.clock().advance(std::chrono::seconds(2));
    written = true;
    return std::nullopt;
  });
  const auto is_described_within = [&](int milliseconds) {
    written = false;
    for (int i = 0; i < 100; ++i) f.put("new", std::string(3000, 'v'));
    f.backend->force_commit();
    for (int i = 0; i < milliseconds && !written; ++i)
      f.world.run_for(std::chrono::milliseconds(1));
    return written;
  };
  REQUIRE(is_described_within(3000));
  CHECK(is_described_within(500) == !old_leaves);
  f.disk.inject([](const testing::SimOp&) -> std::optional<testing::SimFault> { return {}; });
}

TEST_CASE("checkpoint: the credit that large values have earned outlasts a pruned segment") {
  CheckpointedStore f;
  for (int i = 0; i < 30; ++i) f.put("large", std::string(100'000, 'l'));
  f.settle();
  const std::uint64_t segment = f.segments().front();
  for (int i = 0; i < 5; ++i) f.put("large", std::string(100'000, 'l'));
  f.compact(f.store->current_revision() - 10);
  f.settle();
  REQUIRE_FALSE(exists(f.disk, checkpoint_segment_path(kCheckpointDir, segment)));
  std::mt19937 random(1);
  for (int round = 0; round < 4; ++round) {
    put_long_keys(f, random, 100);
    f.settle();
  }
  CHECK(f.load().value().read_bytes == 0);
}

TEST_CASE("checkpoint: it shrinks with the database, and a small database has none") {
  CheckpointedStore f;
  f.del(kAll, kAll);
  f.compact(f.put("last", "value"));
  for (int pass = 0; pass < 3; ++pass) REQUIRE(f.backend->defragment());
  REQUIRE(f.backend->size_bytes() < 64 << 10);
  f.settle();
  CHECK(f.disk.list(kCheckpointDir).value().empty());
}

TEST_CASE("checkpoint: the catalog forgets segments that are mostly unused, or small and many") {
  SegmentCatalog catalog;
  const auto add = [&](std::uint64_t segment, std::uint64_t first, std::uint64_t second) {
    catalog.add(segment, 1000,
                std::vector<SegmentLeaf>{{{2 * segment}, first}, {{2 * segment + 1}, second}});
  };
  add(1, 50'000, 50'000);
  add(2, 4000, 5000);
  CHECK(catalog.file_bytes() == 2000);
  catalog.begin_walk();
  CHECK(catalog.use({2, 1}) == nullptr);
  CHECK(catalog.use({2, 0, 1}) == nullptr);
  CHECK(catalog.use({2})->pages == 50'000);
  CHECK(catalog.use({4})->segment == 2);
  CHECK(catalog.prune() == 4000);
  CHECK(catalog.use({4}) == nullptr);
  for (std::uint64_t segment = 3; segment < 18; ++segment) add(segment, 1, 1);
  CHECK(catalog.prune() == 0);
  add(18, 1, 1);
  CHECK(catalog.prune() == 32);
  CHECK(catalog.contains(1));
  CHECK_FALSE(catalog.contains(18));
}

}  // namespace
}  // namespace truss::mvcc
