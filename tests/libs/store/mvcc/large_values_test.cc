#include <array>
#include <random>

#include "fixture.h"

/// Compaction of large values, which it neither reads nor rewrites.
namespace truss::mvcc {
namespace {

struct LargeValueStore : Fixture {
  explicit LargeValueStore(std::uint64_t batch_limit = 1000)
      : Fixture({.compaction_batch_limit = batch_limit, .keep_hashes = true}) {
    backend_options.bolt.defragment_pages = 0;
    reopen();
    store->hash_slots(true);
  }

  /// Flips a bit of the file, `distance` bytes after the start of `text`.
  void corrupt(ByteView text, std::int64_t distance = 0) {
    backend->force_commit();
    const std::string bytes = read_file(disk, backend->path()).value();
    REQUIRE(bytes.find(text) != std::string::npos);
    const std::size_t at = bytes.find(text) + static_cast<std::size_t>(distance);
    const auto file = disk.open(backend->path(), {.write = true}).value();
    REQUIRE(file->pwrite(std::string(1, static_cast<char>(bytes[at] ^ 1)), at));
  }

  Result<> try_compaction() {
    std::optional<Result<>> outcome;
    REQUIRE(store->compact(store->current_revision(), [&](const Result<>& r) { outcome = r; }));
    REQUIRE(world.run_until([&] { return outcome.has_value(); }));
    return *outcome;
  }
};

TEST_CASE("large values: a compaction does not read the values that it removes or keeps") {
  for (const std::size_t size : {10'000, 100'000}) {
    LargeValueStore f;
    for (int i = 0; i < 10; ++i) f.put("overwritten", std::string(size, 'o'));
    for (int i = 0; i < 10; ++i) f.put("kept" + std::to_string(i), std::string(size, 'k'));
    const std::int64_t at = f.store->current_revision();
    const std::uint32_t hash = f.store->hash_kv(at)->hash;
    f.corrupt("ooooo");  // A read would notice this.
    f.corrupt("kept5", 1000);
    REQUIRE(f.try_compaction());
    CHECK(f.store->metrics().compacted_records == 9);
    CHECK(f.store->compaction_hashes(0).at(0).hash == hash);
    CHECK(!f.store->range({.key = "kept5"}));
  }
}

TEST_CASE("large values: a corrupt key or header never makes a compaction remove a live record") {
  // The distances cover the page header, the element, the revision and the key.
  for (std::int64_t distance = -51; distance < 4; ++distance) {
    LargeValueStore f;
    f.put("live", std::string(70'000, 'v'));
    for (int i = 0; i < 2; ++i) f.put("livd", std::string(70'000, 'v'));
    f.corrupt("live", distance);
    CAPTURE(distance);
    CHECK(!f.try_compaction());
    CHECK(f.store->metrics().compacted_records == 0);
  }
}

TEST_CASE("large values: a compaction rewrites none, and merges the small leaves between them") {
  const std::string large(70'000, 'v');
  for (const bool removes_large : {true, false}) {
    LargeValueStore f;
    for (int i = 0; i < 100; ++i) {
      f.put("kept" + std::to_string(i), removes_large ? "v" : large);
      f.put("overwritten", removes_large ? large : "v");
    }
    f.backend->force_commit();
    const std::uint64_t before = f.backend->stats().pages_written;
    REQUIRE(f.try_compaction());
    CHECK(f.backend->stats().pages_written - before < 17);
    if (removes_large) CHECK(f.backend->in_use_bytes() < 2 * large.size());
  }
}

TEST_CASE("large values: a compaction continues after restarts") {
  LargeValueStore f(3);
  for (int i = 0; i < 40; ++i) f.put(std::to_string(i % 3), std::string(70'000, 'v'));
  REQUIRE(f.store->compact(41));
  for (int restart = 0; restart < 2; ++restart) {
    f.world.run_for(std::chrono::milliseconds(25));
    REQUIRE(f.store->compacting());
    f.reopen();
  }
  f.world.run_for(std::chrono::seconds(1));
  CHECK(f.revisions() == std::vector<std::string>{"39/0", "40/0", "41/0"});
}

TEST_CASE("large values: random compactions keep the data, and their hashes match a full read") {
  constexpr std::array<std::size_t, 6> kSizes{0, 500, 8'100, 20'000, 65'450, 90'000};
  for (std::uint32_t seed = 0; seed < 8; ++seed) {
    std::mt19937 random(seed);
    LargeValueStore f(seed % 2 == 0 ? 7 : 1000);
    f.backend_options.bolt.strict = true;
    f.backend_options.bolt.defragment_pages = seed % 4 < 2 ? 0 : 32;
    for (int round = 0; round < 4; ++round) {
      f.reopen();
      f.store->hash_slots(true);
      for (int i = 0; i < 60; ++i) {
        const std::string key = std::to_string(random() % 25);
        if (random() % 5 == 0 && f.del(key) > 0) continue;
        const std::size_t size = kSizes[random() % kSizes.size()];
        f.put(key, std::string(size + random() % 150, static_cast<char>(i)));
      }
      const std::int64_t at = f.put("last", "v");
      const auto pairs = f.pairs({.key = kAll, .range_end = kAll});
      const std::uint32_t hash = f.store->hash_kv(at)->hash;
      f.compact(at);
      CHECK(f.store->compaction_hashes(at - 1).at(0).hash == hash);
      CHECK(f.revisions().size() == pairs.size());
      CHECK((f.pairs({.key = kAll, .range_end = kAll}) == pairs));
      const auto slots = f.store->slot_hashes(at);
      SlotScan scan(at);
      while (!f.store->scan_slots(scan).value()) continue;
      CHECK(f.store->slot_hashes(at)->slots == slots->slots);
    }
  }
}

}  // namespace
}  // namespace truss::mvcc
