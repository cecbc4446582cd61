// Tests that many or expensive watches take bounded work and memory, and do not delay others.
#include <map>
#include <set>

#include "truss/mvcc/burst_budget.h"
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
    REQUIRE(map.contains(probe) == !expected.empty());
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

TEST_CASE("a large deletion under many overlapping watches keeps its place, and is held once") {
  constexpr int kKeys = 3000;
  constexpr int kWatches = 1000;
  constexpr std::size_t kBudget = 4 << 20;
  const auto key = [](std::int64_t i) { return std::to_string(10'000 + i); };
  Fixture f;
  for (int i = 0; i < kKeys; ++i) f.put(key(i), "v");
  const auto budget = std::make_shared<BurstBudget>([] { return kBudget; });
  const auto queue = std::make_shared<WatchQueue>(
      nullptr, WatchQueue::kLimit, [] { return 0; }, budget);
  const auto stream = f.store->watch_stream(queue);
  for (int i = 0; i < kWatches; ++i) stream->create({.key = "1", .range_end = key(kKeys - i)});
  stream->create({.key = "x"});
  while (queue->take()) continue;
  f.del("1", "2");
  const std::int64_t last = f.put("x", "v");
  f.compact(last);
  std::set<const Event*> lists;
  std::size_t events = 1;
  for (int i = 0; i < kWatches; ++i) {
    REQUIRE_FALSE(budget->hold(&f, kBudget - kKeys * sizeof(Event)));
    WatchResponse response = queue->take().value();
    apply_selection(response);
    REQUIRE(response.revision == last - 1);
    REQUIRE(std::ssize(response.events) == kKeys - response.watch_id);
    REQUIRE(response.events.back().kv->key == key(kKeys - response.watch_id - 1));
    lists.insert(response.events.begin());
    events += response.events.size();
  }
  CHECK(lists.size() == 1);
  CHECK(queue->take().value().revision == last);
  CHECK(queue->events() == 0);
  CHECK(f.store->watch_stats().events_total == events);
  CHECK(budget->hold(&f, kBudget));
}

TEST_CASE("a few ranges that share two deletions are charged once for each, and stay in order") {
  constexpr int kKeys = 3000;
  constexpr int kWatches = 9;
  Fixture f;
  for (int i = 0; i < 2 * kKeys; ++i) f.put(std::to_string(10'000 + i), "v");
  const auto budget = std::make_shared<BurstBudget>([] { return 8 << 20; });
  const auto queue = std::make_shared<WatchQueue>(
      nullptr, WatchQueue::kLimit, [] { return 0; }, budget);
  const auto stream = f.store->watch_stream(queue);
  for (int i = 0; i < kWatches; ++i)
    stream->create({.key = "1", .range_end = "2" + std::to_string(i)});
  while (queue->take()) continue;
  f.del("1", std::to_string(10'000 + kKeys));
  f.del("1", "2");
  for (int i = 0; i < 2 * kWatches; ++i) {
    const auto response = queue->take();
    REQUIRE(response.has_value());
    CHECK(response->revision == f.store->current_revision() - 1 + i / kWatches);
  }
}

TEST_CASE("overlapping watches get the same events live as from history") {
  constexpr std::uint64_t kKeys = 2000;
  SeededRandom random(1);
  const auto key = [&](std::uint64_t first, std::uint64_t count) {
    return std::to_string(10'000 + first + random.below(count));
  };
  for (std::uint64_t round = 0; round < 6; ++round) {
    CAPTURE(round);
    Fixture f;
    for (std::uint64_t i = 0; i < kKeys; ++i) f.put(key(i, 1), "v");
    const std::int64_t start = f.store->current_revision() + 1;
    Watching live(f, WatchQueue::kLimit, SIZE_MAX);
    Watching full(f, 1, SIZE_MAX);
    Watching replayed(f, 1000, SIZE_MAX);
    const auto create_watches = [&](Watching& w) {
      SeededRandom same(round);
      for (int i = 0; i < 150; ++i) {
        const std::string first = std::to_string(10'000 + same.below(kKeys));
        std::string end = first + "+";
        if (i % 5 != 0) end = std::to_string(std::stoi(first) + 1500);
        if (i % 9 == 0) end = i % 2 == 0 ? "" : kAll;
        w.stream->create({.key = first,
                          .range_end = end,
                          .start_revision = i % 13 == 0 ? start + 12 : start + i % 4,
                          .no_put = i % 7 == 0,
                          .no_delete = i % 11 == 0,
                          .prev_kv = i % 3 == 0});
      }
    };
    create_watches(live);
    create_watches(full);
    f.put(key(1000, 100), "fills the queue");
    f.store->gather_events(true);
    for (int i = 0; i < 10; ++i) f.put(key(0, kKeys), "before");
    {
      WriteTxn txn = f.store->write();
      if (round % 3 == 2) txn.delete_range(key(1000, 100), "2");
      if (round % 3 != 0) txn.put(key(0, 100), "first", kNoLease);
      txn.delete_range(key(100, 100), "2");
      for (int i = 0; i < 20 && round % 3 != 0; ++i) txn.put(key(0, kKeys) + "-", "last", kNoLease);
    }
    for (int i = 0; i < 10; ++i) f.put(key(0, kKeys), "after");
    f.store->gather_events(false);
    create_watches(replayed);

    std::size_t selections = 0;
    const auto events_of = [&](Watching& w) {
      std::map<std::int64_t, std::string> events;
      std::int64_t revision = 0;
      for (int idle = 0; idle < 3; ++idle) {
        f.world.run_for(std::chrono::milliseconds(11));
        for (; auto response = w.queue->take(); idle = 0) {
          if (response->events.empty()) continue;
          REQUIRE((&w != &live || response->revision >= revision));
          revision = response->revision;
          if (response->selection != nullptr) ++selections;
          REQUIRE(w.stream->fill_and_split(*response, SIZE_MAX));
          std::string records;
          std::size_t bytes = 0;
          for (const Event& event : response->events) {
            records.append(event.kv.record).append(event.prev_kv ? event.prev_kv->record : "-");
            bytes += event.size_bytes();
          }
          REQUIRE(bytes == response->event_bytes);
          events[response->watch_id] += records;
          for (const std::int64_t id : response->others) events[id] += records;
        }
      }
      return events;
    };
    const auto expected = events_of(replayed);
    CHECK(expected.size() > 100);
    CHECK((events_of(live) == expected));
    CHECK((events_of(full) == expected));
    CHECK(selections > 8);
  }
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
