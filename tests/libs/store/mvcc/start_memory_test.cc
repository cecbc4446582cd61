// The heap memory that building the key index needs, compared with that of the finished index.
#include "checkpoint/catalog.h"
#include "checkpoint/segment.h"
#include "counting_process.h"
#include "fixture.h"
#include "truss/common/random.h"
#include "truss/mvcc/checkpoint.h"
#include "truss/test_support/heap_count.h"

namespace truss::mvcc {
namespace {

struct HistoryShape {
  std::size_t keys = 0;
  std::size_t key_bytes = 50;
  int versions = 1;
  std::size_t value_bytes = 0;
  bool has_leases_and_deletions = false;
};

void write_history(Fixture& f, const HistoryShape& shape) {
  SeededRandom random(1);
  std::vector<std::string> keys(shape.keys, std::string(shape.key_bytes, 'k'));
  for (std::string& key : keys) {
    for (char& c : key) c = static_cast<char>('a' + random.below(26));
  }
  const std::string value(shape.value_bytes, 'v');
  for (int version = 0; version < shape.versions; ++version) {
    for (const std::string& key : keys) {
      const auto lease = shape.has_leases_and_deletions ? random.below(3) : 0;
      f.put(key, value, LeaseId{static_cast<std::int64_t>(lease)});
      if (shape.has_leases_and_deletions && random.below(3) == 0) f.del(key);
    }
  }
  f.backend->force_commit();
}

/// Checks that `start` needs at most `percent` of the memory that it keeps, plus `buffer_bytes`.
void check_peak(std::ptrdiff_t buffer_bytes, const std::function<void()>& start,
                int percent = 140) {
  const std::ptrdiff_t before = test_support::heap_bytes();
  test_support::take_peak_heap_bytes();
  start();
  const std::ptrdiff_t kept = test_support::heap_bytes() - before;
  const std::ptrdiff_t peak = test_support::take_peak_heap_bytes() - before;
  CHECK(peak <= kept * percent / 100 + buffer_bytes);
}

TEST_CASE(
    "rebuilding the index needs little more memory than the index, with any number of threads") {
  Fixture f;
  SUBCASE("few keys with many versions") { write_history(f, {.keys = 16, .versions = 1000}); }
  SUBCASE("many keys") { write_history(f, {.keys = 16'000}); }
  SUBCASE("many keys that are written twice") { write_history(f, {.keys = 16'000, .versions = 2}); }
  SUBCASE("long keys that every thread sees") {
    write_history(f, {.keys = 150, .key_bytes = 1800, .versions = 64});
  }
  SUBCASE("leases and deletions") {
    write_history(f, {.keys = 1000, .versions = 10, .has_leases_and_deletions = true});
  }
  const auto contents = [&f, past = f.store->current_revision() / 2] {
    return std::pair(f.pairs({.key = kAll, .range_end = kAll}),
                     f.pairs({.key = kAll, .range_end = kAll, .revision = past}));
  };
  const auto expected = contents();
  for (const unsigned threads : {1U, 4U, 64U}) {
    CAPTURE(threads);
    f.shut();
    f.options.restore_threads = threads;
    check_peak((1 + std::ptrdiff_t{threads}) * (100 << 10), [&f] { f.open(); });
    CHECK((contents() == expected));
  }
}

TEST_CASE("rebuilding the index of ascending keys with one record each needs no hash table") {
  Fixture f;
  const auto write_keys = [&f] {
    WriteTxn txn = f.store->write();
    for (int i = 0; i < 30'000; ++i) txn.put(std::to_string(100'000 + i), "", kNoLease);
  };
  write_keys();
  SUBCASE("written once") {}
  SUBCASE("written again and compacted") {
    write_keys();
    f.compact(f.store->current_revision());
  }
  f.backend->force_commit();
  f.shut();
  check_peak(
      200 << 10, [&f] { f.open(); }, 105);
}

/// A stopped store whose checkpoint has several segments, each of which contains all keys.
struct SegmentedCheckpoint : Fixture {
  static constexpr int kSegments = 4;
  static constexpr std::size_t kKeys = 100;
  static constexpr std::size_t kKeyBytes = 3000;

  SegmentedCheckpoint() {
    CountingProcess process;
    const auto executor = world.make_executor("checkpoint");
    CheckpointWriter writer(
        {disk, *executor, world.clock(), process, logger, *backend, *store, dir, 64 << 10},
        nullptr);
    for (int i = 0; i < kSegments; ++i) {
      // The checkpoint may take only a twentieth of all writes.
      write_history(*this, {.keys = kKeys, .key_bytes = kKeyBytes, .value_bytes = 25 * kKeyBytes});
      world.run_for(std::chrono::seconds(3));
    }
    put("last", "A start always reads the pages of the last commit.");
    executor->stop();
    shut();
  }
  Result<LoadedCheckpoint> load() { return load_checkpoint(disk, dir, backend_options.path); }

  const std::string dir = "/data/checkpoint";
};

TEST_CASE_FIXTURE(SegmentedCheckpoint, "a start reads the checkpoint's segments in chunks") {
  LoadedCheckpoint loaded;
  check_peak((kSegments + 2) * (70 << 10), [&] { loaded = load().value(); });
  CHECK(loaded.read_bytes < loaded.skipped_bytes / 20);

  // If a segment changes or becomes unreadable after its verification, the start must not use it.
  const std::string path =
      checkpoint_segment_path(dir, list_checkpoint_segments(disk, dir)->front());
  const std::uint64_t inside_last_key = disk.stat(path)->size - kKeyBytes / 2;
  const auto file = disk.open(path, {.write = true}).value();
  auto reader = SegmentReader::open(read_file(disk, path).value()).value();
  auto second_reader = SegmentReader::open(read_file(disk, path).value()).value();
  reader->stream_from(disk, path);
  second_reader->stream_from(disk, path + ".missing");
  REQUIRE(file->pwrite("?", inside_last_key));
  for (SegmentReader* failing : {reader.get(), second_reader.get()}) {
    CHECK_FALSE(failing->next());
    CHECK(failing->is_malformed());
  }
}

}  // namespace
}  // namespace truss::mvcc
