// Tests the shortcuts that keep the cost of long jobs linear: each must give the ordinary result.
#include <format>
#include <map>

#include "truss/common/random.h"
#include "watching.h"

namespace truss::mvcc {
namespace {

std::string numbered_key(std::uint64_t number) { return std::format("q/{:06}", number); }

/// Calls change(txn, i) for each i below `count`, in transactions of 100.
template <class Change>
void write_in_batches(Fixture& f, std::uint64_t count, Change change) {
  for (std::uint64_t first = 0; first < count; first += 100) {
    WriteTxn txn = f.store->write();
    for (std::uint64_t i = first; i < std::min(count, first + 100); ++i) change(txn, i);
  }
}

RangeRequest first_created(SortOrder order, std::int64_t most = 0) {
  RangeRequest request{.key = "q/", .range_end = "q0", .limit = 1};
  request.sort_order = order;
  request.sort_target = SortTarget::kCreate;
  request.max_create_revision = most;
  return request;
}

/// Returns the result's keys, count and `more`.
std::string outline(const RangeResult& result) {
  std::string text = std::format("{} {}", result.count, result.more);
  for (const KeyValue& kv : result.kvs) text += std::format(" {}", kv->key);
  return text;
}

/// A filter that every key passes makes the store scan the range.
RangeRequest without_shortcut(RangeRequest request) {
  request.min_mod_revision = 1;
  return request;
}

}  // namespace

TEST_CASE("the pages of an old list scan each key only a few times") {
  constexpr std::int64_t kKeys = 10'000;
  Fixture f;
  write_in_batches(f, kKeys, [](WriteTxn& txn, auto i) { txn.put(numbered_key(i), "", kNoLease); });
  RangeRequest page{.limit = 100, .revision = f.store->current_revision()};
  write_in_batches(f, kKeys, [](WriteTxn& txn, auto i) {
    i % 2 == 0 ? (void)txn.delete_range(numbered_key(i), {})
               : txn.put(numbered_key(i) + "+", "", kNoLease);
  });
  std::string first = "q/";
  std::string end = "q0";
  SUBCASE("ascending") {}
  SUBCASE("without an end") { end = kAll; }
  SUBCASE("descending") { page.sort_order = SortOrder::kDescend; }
  std::int64_t scanned = 0;
  for (std::int64_t left = kKeys; left > 0; left -= page.limit) {
    page.key = first;
    page.range_end = end;
    const RangeResult result = f.get(page);
    REQUIRE(result.count == left);
    scanned += result.keys_scanned;
    const std::string last(result.kvs.back()->key);
    page.sort_order == SortOrder::kDescend ? end = last : first = last + '\0';
  }
  CHECK(scanned < 10 * kKeys);
}

TEST_CASE("a waiter finds its place in a lock's queue without a scan") {
  constexpr std::int64_t kWaiters = 3000;
  Fixture f;
  SeededRandom random(1);
  std::vector<std::string> queue;
  std::int64_t scanned = 0;
  for (std::int64_t i = 0; i < kWaiters; ++i) {
    queue.push_back(std::format("q/{:x}", random.next()));
    const std::int64_t created = f.put(queue.back(), "");
    const RangeResult ahead = f.get(first_created(SortOrder::kDescend, created - 1));
    REQUIRE(ahead.kvs.size() == (i > 0 ? 1 : 0));
    if (i > 0) REQUIRE(ahead.kvs.front()->key == *(queue.end() - 2));
    scanned += ahead.keys_scanned;
  }
  for (const std::string& key : queue) {
    const RangeResult oldest = f.get(first_created(SortOrder::kAscend));
    REQUIRE(oldest.kvs.front()->key == key);
    scanned += oldest.keys_scanned;
    f.del(key);
  }
  CHECK(scanned < 20 * kWaiters);
}

TEST_CASE("the first key in the order of creation is that of a scan, in any history") {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    CAPTURE(seed);
    Fixture f;
    SeededRandom random(seed);
    const auto below = [&](std::int64_t end) {
      return static_cast<std::int64_t>(random.below(static_cast<std::uint64_t>(end)));
    };
    for (int step = 0; step < 2000; ++step) {
      const std::int64_t now = f.store->current_revision();
      RangeRequest request = first_created(below(2) == 0 ? SortOrder::kAscend : SortOrder::kDescend,
                                           below(2) * below(now + 5));
      request.min_create_revision = below(3) == 0 ? below(now) : 0;
      std::vector<DeferredRange> deferred;
      {
        WriteTxn txn = f.store->write();
        for (std::int64_t left = below(8) == 0 ? 4 : 1; left > 0; --left) {
          const std::string key = numbered_key(random.below(400));
          below(3) == 0 ? (void)txn.delete_range(key, {}) : txn.put(key, "", kNoLease);
          deferred.push_back(txn.defer_range(request));
          deferred.push_back(txn.defer_range(without_shortcut(request)));
          if (left == 2)
            REQUIRE(outline(*txn.range(request)) == outline(*txn.range(without_shortcut(request))));
        }
      }
      REQUIRE(outline(*deferred[0].read()) == outline(*deferred[1].read()));
      deferred.clear();
      if (below(200) == 0 && now > f.store->compact_revision()) f.compact(now);
      request.revision = std::max(now - below(2) * below(400), f.store->compact_revision());
      REQUIRE(outline(f.get(request)) == outline(f.get(without_shortcut(request))));
    }
  }
}

TEST_CASE("many narrow watches read only their own records from history") {
  constexpr std::uint64_t kWatches = 10'000;
  Fixture f;
  write_in_batches(f, 5 * kWatches, [](WriteTxn& txn, auto i) {
    txn.put(numbered_key(i % kWatches), "", kNoLease);
  });
  Watching w(f);
  for (std::uint64_t i = 0; i < kWatches; ++i)
    w.stream->create({.key = numbered_key(i), .start_revision = 2});
  std::size_t events = 0;
  for (int retry = 0; retry < 1000 && events < 5 * kWatches; ++retry) {
    while (const auto response = w.next()) events += response->events.size();
    w.stream->resume_replays();
  }
  CHECK(events == 5 * kWatches);
  CHECK(f.store->watch_stats().records_replayed < 5 * events);
}

TEST_CASE("a watch whose search ended early loses nothing when other watches fill the pass") {
  Fixture f;
  write_in_batches(f, 10'000, [](WriteTxn& txn, auto) { txn.put("other", "", kNoLease); });
  write_in_batches(f, 4000,
                   [](WriteTxn& txn, auto i) { txn.put(numbered_key(i % 100), "", kNoLease); });
  for (int i = 0; i < 900; ++i) f.put("b", "");
  Watching w(f);
  const std::int64_t id = w.stream->create({.key = "q/", .range_end = "q0", .start_revision = 2});
  for (int i = 0; i < 100; ++i)
    w.stream->create({.key = "b", .range_end = "c" + std::to_string(i), .start_revision = 2});
  std::size_t events = 0;
  for (int retry = 0; retry < 200; ++retry, w.stream->resume_replays()) {
    while (const auto response = w.next())
      events += response->watch_id == id ? response->events.size() : 0;
  }
  CHECK(events == 4000);
}

TEST_CASE("a replay through the index delivers each event once and in order") {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAPTURE(seed);
    Fixture f;
    SeededRandom random(seed);
    struct Written {
      std::int64_t revision;
      std::string key;
      bool is_put;
    };
    std::vector<Written> history;
    // The watched keys become more frequent, so that a search has to end early.
    write_in_batches(f, 30'000, [&](WriteTxn& txn, std::uint64_t i) {
      const bool is_watched = random.below(i < 6000 ? 400 : 3) == 0;
      const std::string key =
          is_watched ? numbered_key(random.below(1 + random.below(seed * 5))) : "other";
      const bool is_put = !is_watched || random.below(4) > 0 || txn.delete_range(key, {}) == 0;
      if (is_put) txn.put(key, "", kNoLease);
      history.push_back({txn.revision(), key, is_put});
    });
    if (seed % 2 == 0) f.backend->force_commit();
    Watching w(f);
    std::map<std::int64_t, Strings> expected;
    for (int i = 0; i < 6; ++i) {
      const std::string key = numbered_key(random.below(4));
      const std::string end = i % 2 == 0 ? "" : numbered_key(4 + random.below(20));
      const WatchRequest request{.key = key,
                                 .range_end = end,
                                 .start_revision = 2 + static_cast<std::int64_t>(random.below(40)),
                                 .no_put = i == 4,
                                 .no_delete = i == 5};
      Strings& events = expected[w.stream->create(request)];
      for (const Written& one : history) {
        const bool matches = end.empty() ? one.key == key : one.key >= key && one.key < end;
        if (matches && one.revision >= request.start_revision &&
            !(one.is_put ? request.no_put : request.no_delete))
          events.push_back(std::format("{} {} {}", one.revision, one.key, one.is_put));
      }
    }
    std::map<std::int64_t, Strings> received;
    for (int retry = 0; retry < 100; ++retry, w.stream->resume_replays()) {
      while (const auto response = w.next()) {
        Strings& events = received[response->watch_id];
        for (const Event& e : response->events)
          events.push_back(
              std::format("{} {} {}", e.kv->mod_revision, e.kv->key, e.type == Event::Type::kPut));
      }
    }
    CHECK((received == expected));
  }
}

}  // namespace truss::mvcc
