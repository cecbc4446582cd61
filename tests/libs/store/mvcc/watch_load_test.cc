// Tests that many or expensive watches take bounded work and memory, and do not delay others.
#include <map>
#include <set>

#include "watch/key_range_map.h"
#include "watching.h"

using namespace truss;
using namespace truss::mvcc;

TEST_CASE("the map of key ranges finds the same ranges as a search of all") {
  SeededRandom random(1);
  const auto key = [&] { return std::to_string(100 + random.below(40)); };
  using Range = std::pair<std::string, std::string>;
  KeyRangeMap<Range> map;
  std::set<Range> all;
  for (int step = 0; step < 3000; ++step) {
    const std::uint64_t kind = random.below(10);
    const Range range = {key(), kind == 0 ? "" : kind == 1 ? std::string(kAll) : key()};
    if (all.erase(range) > 0) {
      map.erase(range.first, range.second);
    } else {
      map.at(range.first, range.second) = *all.insert(range).first;
    }
    if (step % 10 != 0) continue;
    const std::string probe = key();
    std::set<Range> expected = all;
    std::erase_if(expected, [&](const Range& r) {
      if (r.second.empty()) return probe != r.first;
      return probe < r.first || (r.second != kAll && probe >= r.second);
    });
    std::set<Range> found;
    map.match(probe, [&](const Range& r) { found.insert(r); });
    REQUIRE(found == expected);
  }
}

TEST_CASE("a closed stream's overlapping watches are removed in slices") {
  Fixture f;
  Watching w(f);
  for (int i = 0; i < 3000; ++i) w.stream->create({.key = std::to_string(i), .range_end = "l"});
  w.stream.reset();
  CHECK(f.store->watch_stats().watchers > 2000);
  f.put("k", "v");
  CHECK(w.queue->size() == 3000);
  f.world.run_until_idle();
  CHECK(f.store->watch_stats().watchers == 0);
}

TEST_CASE("a watch from a recent revision passes replays of old history") {
  Fixture f;
  for (int revision = 0; revision < 100; ++revision) {
    WriteTxn txn = f.store->write();
    for (int i = 0; i < 100; ++i) txn.put("old" + std::to_string(i), "v", kNoLease);
  }
  const std::int64_t recent = f.put("new", "v");
  Watching noisy(f);
  Watching light(f);
  for (int start = 1; start < 5; ++start)
    noisy.stream->create({.key = "old", .range_end = "ole", .start_revision = start});
  light.stream->create({.key = "new", .start_revision = recent});
  REQUIRE(f.world.run_until([&] { return light.queue->size() == 2; }));
  CHECK(f.store->watch_stats().events_total == 1);
  CHECK(noisy.queue->size() == 4);
}

TEST_CASE("a replay that a compaction overtakes between two slices is canceled without a gap") {
  Fixture f;
  for (int revision = 0; revision < 100; ++revision) {
    WriteTxn txn = f.store->write();
    for (int i = 0; i < 100; ++i) txn.put("k" + std::to_string(i), "v", kNoLease);
  }
  Watching w(f);
  f.world.run_until_idle();
  const std::uint64_t tasks = f.world.tasks_run();
  w.stream->create({.key = "k", .range_end = "l", .start_revision = 2});
  REQUIRE(f.world.run_until([&] { return f.world.tasks_run() > tasks; }));
  f.compact(100);
  CHECK(w.all() == Strings{"0: created r101", "0: canceled compacted 100 r0"});
}

TEST_CASE(
    "a large revision under many overlapping watches is held a part at a time, and complete") {
  constexpr int kKeys = 2000;
  constexpr int kWatches = 100;
  Fixture f;
  Watching w(f);
  for (int i = 0; i < kWatches; ++i) w.stream->create({.key = std::to_string(i), .range_end = "l"});
  w.all();
  {
    WriteTxn txn = f.store->write();
    for (int i = 0; i < kKeys; ++i) txn.put("k" + std::to_string(i), "v", kNoLease);
  }
  std::map<std::int64_t, std::vector<std::size_t>> responses;
  for (int round = 0; round < 1000 && responses.size() < kWatches; ++round) {
    f.world.run_for(std::chrono::milliseconds(11));
    CHECK(w.queue->events() < kKeys * kWatches / 2);
    while (const auto response = w.queue->take())
      responses[response->watch_id].push_back(response->events.size());
  }
  CHECK(responses.size() == kWatches);
  for (const auto& [id, sizes] : responses) REQUIRE(sizes == std::vector<std::size_t>{kKeys});
}

TEST_CASE("watches that resume across one large deletion read it once or twice") {
  constexpr int kWatches = 40;
  constexpr int kKeysEach = 2000;
  Fixture f;
  {
    WriteTxn txn = f.store->write();
    for (int i = 0; i < kWatches * kKeysEach; ++i)
      txn.put(std::to_string(10 + i % kWatches) + "/" + std::to_string(i), "", kNoLease);
  }
  f.del(kAll, kAll);
  const std::int64_t last = f.put("10/later", "");
  Watching w(f, WatchQueue::kLimit, SIZE_MAX);
  for (int i = 10; i < 10 + kWatches; ++i) {
    const std::string prefix = std::to_string(i);
    w.stream->create({.key = prefix + "/", .range_end = prefix + "0", .start_revision = last - 1});
  }
  w.stream->create({.key = "1", .range_end = "5", .start_revision = last - 1});
  std::map<std::int64_t, std::size_t> events;
  while (const auto response = w.next()) events[response->watch_id] += response->events.size();
  CHECK(events[0] == kKeysEach + 1);
  for (int id = 1; id < kWatches; ++id) REQUIRE(events[id] == kKeysEach);
  CHECK(events[kWatches] == kWatches * kKeysEach + 1);
  CHECK(f.store->watch_stats().records_replayed < 3 * kWatches * kKeysEach);
}
