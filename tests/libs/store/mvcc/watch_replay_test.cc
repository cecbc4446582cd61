// Tests watches that start at a past revision or fall behind.
#include <map>

#include "truss/mvcc/burst_budget.h"
#include "watching.h"

using namespace truss;
using namespace truss::mvcc;

TEST_CASE("history is replayed from the start revision, then the watch is live") {
  Fixture f;
  for (int i = 0; i < 6; ++i) f.put("a", std::to_string(i));
  f.backend->force_commit();
  f.put("a", "6");
  Watching w(f);
  w.stream->create({.key = "a", .start_revision = 5});
  CHECK(w.all() == Strings{"0: created r8", "0: put a=3@5 put a=4@6 put a=5@7 put a=6@8 r8"});
  f.put("a", "7");
  CHECK(w.all() == Strings{"0: put a=7@9 r9"});
}

TEST_CASE("changes between creation and replay come once, in order") {
  Fixture f;
  for (int i = 0; i < 3; ++i) f.put("a", std::to_string(i));
  Watching w(f);
  w.stream->create({.key = "a", .start_revision = 3});
  f.put("a", "3");
  CHECK(w.all() == Strings{"0: created r4", "0: put a=1@3 put a=2@4 put a=3@5 r5"});
}

TEST_CASE("a replay never splits a revision and holds at most 1000 revisions a response") {
  Fixture f;
  const int revisions = 2500;
  for (int i = 0; i < revisions; ++i) {
    WriteTxn txn = f.store->write();
    txn.put("a", std::to_string(i), kNoLease);
    txn.put("b", std::to_string(i), kNoLease);
    txn.put("c", std::to_string(i), kNoLease);
  }
  Watching w(f);
  w.stream->create({.key = "a", .range_end = kAll, .start_revision = 2});
  CHECK(w.next()->created);
  std::vector<std::size_t> sizes;
  std::int64_t last = 1;
  while (auto response = w.next()) {
    sizes.push_back(response->events.size());
    CHECK(response->events.front().kv->mod_revision == last + 1);
    last = response->events.back().kv->mod_revision;
    CHECK(response->revision == last);
    CHECK(response->events.back().kv->key == "c");
  }
  CHECK(sizes == std::vector<std::size_t>{3000, 3000, 1500});
}

TEST_CASE("a watch with a small budget receives all missed events in small responses") {
  Fixture f;
  for (int i = 0; i < 100; ++i) f.put("a", std::string(100, 'v'));
  Watching w(f, WatchQueue::kLimit, 1000);
  w.stream->create({.key = "a", .start_revision = 2});
  CHECK(w.next()->created);
  std::int64_t last = 1;
  while (auto response = w.next()) {
    CHECK(response->events.size() < 12);
    for (const Event& event : response->events) CHECK(event.kv->mod_revision == ++last);
    // The hub retries events that did not fit in the queue.
    f.world.run_for(std::chrono::seconds(1));
  }
  CHECK(last == 101);
}

TEST_CASE("a large backlog is delivered in several responses") {
  Fixture f;
  for (int i = 0; i < 5; ++i) f.put("a", std::string(WatchQueue::kMaxResponseBytes * 2 / 5, 'v'));
  Watching w(f);
  w.stream->create({.key = "a", .start_revision = 2});
  CHECK(w.next()->created);
  std::vector<std::size_t> events;
  while (const auto response = w.next()) {
    events.push_back(response->events.size());
    // The hub retries events that did not fit in the queue.
    f.world.run_for(std::chrono::seconds(1));
  }
  CHECK(events == std::vector<std::size_t>{2, 2, 1});
}

TEST_CASE("a full queue accepts no more live events, but an empty one accepts any") {
  std::size_t room = 4000;
  WatchQueue queue(nullptr, WatchQueue::kLimit, [&room] { return room; });
  const auto accepts_event = [&queue] {
    WatchResponse response;
    response.events = std::vector<Event>{{.kv = KeyValue::encode({.key = "k"}), .prev_kv = {}}};
    response.event_bytes = response.events.front().size_bytes();
    return queue.offer_live({&response, 1});
  };
  std::size_t taken = 0;
  while (accepts_event()) ++taken;
  CHECK(taken > 5);
  CHECK(taken < WatchQueue::kLimit);
  WatchResponse forced;
  CHECK(queue.offer(forced, true));
  CHECK(queue.batch_bytes() == room);
  room = 0;
  while (queue.take()) {
  }
  CHECK(accepts_event());
  CHECK_FALSE(accepts_event());
}

TEST_CASE("replays at different times share the values that a stream still holds") {
  Fixture f;
  f.put("a", std::string(100'000, 'v'));
  f.backend->force_commit();
  Watching early(f);
  Watching late(f);
  early.stream->create({.key = "a", .start_revision = 2});
  f.world.run_until_idle();
  late.stream->create({.key = "a", .range_end = "b", .start_revision = 1});
  REQUIRE((early.next()->created && late.next()->created));
  const WatchResponse first = early.next().value();
  CHECK((late.next()->events.front().kv.record.data() == first.events.front().kv.record.data()));
}

TEST_CASE("history is not read for a stream that takes nothing") {
  Fixture f;
  for (int i = 0; i < 50; ++i) f.put("a", std::string(10'000, 'v'));
  Watching w(f, WatchQueue::kLimit, 8000);
  w.stream->create({.key = "a", .start_revision = 2});
  f.world.run_for(std::chrono::seconds(1));
  CHECK(w.queue->events() == 1);
  CHECK(f.store->watch_stats().records_replayed <= 2);
  CHECK(w.queue->is_held_back());
}

TEST_CASE("prev_kv of many replayed events, from the file and from memory") {
  Fixture f;
  std::map<std::string, std::string> present;
  Strings expected;
  SeededRandom random(1);
  for (int i = 0; i < 500; ++i) {
    const std::string key = "k" + std::to_string(random.below(30));
    const bool known = present.contains(key);
    expected.push_back(known ? present[key] : "none");
    if (known && random.below(5) == 0) {
      f.del(key);
      present.erase(key);
    } else {
      f.put(key, present[key] = std::to_string(i));
    }
    if (i == 300) f.backend->force_commit();
  }
  Watching w(f);
  w.stream->create({.key = "k", .range_end = "l", .start_revision = 1, .prev_kv = true});
  Strings before;
  while (auto response = w.next()) {
    CHECK(w.stream->fill_and_split(*response).has_value());
    for (const Event& e : response->events) {
      before.emplace_back(e.prev_kv ? (*e.prev_kv)->value : "none");
    }
  }
  CHECK(before == expected);
}

TEST_CASE("watchers that lag by different amounts do not read the revisions between them") {
  constexpr std::int64_t kRevisions = 12'000;
  Fixture f;
  for (std::int64_t i = 1; i < kRevisions; ++i) f.put("a", "");
  Watching w(f, 1000, SIZE_MAX);
  std::vector<std::int64_t> next = {2, kRevisions / 2};
  for (const std::int64_t start : next) w.stream->create({.key = "a", .start_revision = start});
  while (auto response = w.next()) {
    for (const Event& e : response->events) {
      REQUIRE(e.kv->mod_revision == next.at(static_cast<std::size_t>(response->watch_id))++);
    }
  }
  CHECK(next == std::vector(2, kRevisions + 1));
  const WatchStats stats = f.store->watch_stats();
  CHECK(stats.records_replayed >= stats.events_total);
  CHECK(stats.records_replayed < stats.events_total + 100);
}

TEST_CASE("a slow consumer loses no events and does not delay other watchers") {
  Fixture f;
  Watching slow(f, 3), fast(f);
  slow.stream->create({.key = "a", .start_revision = 0});
  fast.stream->create({.key = "a"});
  CHECK(slow.next()->created);
  CHECK(fast.next()->created);
  for (int i = 0; i < 50; ++i) f.put("a", std::to_string(i));
  CHECK(fast.all().size() == 50);
  CHECK(slow.queue->size() == 3);
  CHECK(f.store->watch_stats().slow_watchers == 1);
  std::int64_t last = 1;
  for (int round = 0; round < 100 && last < 51; ++round) {
    while (auto response = slow.queue->take()) {
      for (const Event& event : response->events) CHECK(event.kv->mod_revision == ++last);
    }
    f.world.run_for(std::chrono::milliseconds(11));
  }
  CHECK(last == 51);
  CHECK(f.store->watch_stats().slow_watchers == 0);
  f.put("a", "live");
  CHECK(slow.all().size() == 1);
}

TEST_CASE("after the store is replaced, watches replay the events that they missed") {
  Fixture f;
  Watching w(f);
  f.put("a", "1");
  w.stream->create({.key = "a"});
  CHECK(w.all().size() == 1);
  // Use another database at a later revision, like a snapshot from the leader.
  REQUIRE(f.disk.make_dir("/other"));
  auto other = Backend::open(f.disk, *f.backend_executor, f.world.clock(), f.world.process(),
                             f.logger, {.path = "/other/db"});
  REQUIRE(other);
  const auto record = [](std::int64_t revision, ByteView value) {
    return schema::encode_key_value({"a", 2, revision, revision - 1, value, 0});
  };
  for (std::int64_t r = 2; r <= 5; ++r)
    (*other)->put_revision({r, 0}, false, record(r, std::to_string(r)));
  (*other)->close();
  other->reset();
  bool installed = false;
  f.store->install("/other/db", [&] { installed = true; });
  REQUIRE(f.world.run_until([&] { return installed; }));
  CHECK(w.all() == Strings{"0: put a=3@3 put a=4@4 put a=5@5 r5"});
  CHECK(f.put("a", "next") == 6);
  CHECK(w.all() == Strings{"0: put a=next@6 r6"});
}

TEST_CASE("the header of a replay does not cover a write that happened during the replay") {
  Fixture f;
  {
    WriteTxn txn = f.store->write();
    for (int i = 0; i < 5000; ++i) txn.put("k" + std::to_string(i), "old", kNoLease);
  }
  Watching w(f);
  f.world.run_until_idle();
  const std::uint64_t tasks = f.world.tasks_run();
  w.stream->create({.key = "k1", .start_revision = 2});
  REQUIRE(f.world.run_until([&] { return f.world.tasks_run() > tasks; }));
  f.put("k1", "new");
  CHECK(w.all() == Strings{"0: created r2", "0: put k1=old@2 r2", "0: put k1=new@3 r3"});
}

TEST_CASE("previous values split a response, but never a revision") {
  Fixture f;
  for (const char* key : {"a", "b", "c", "d", "e", "f"}) f.put(key, std::string(10'000, 'v'));
  for (const char* key : {"a", "b"}) f.del(key);
  {
    WriteTxn txn = f.store->write();
    for (const char* key : {"c", "d", "e"}) txn.put(key, "", kNoLease);
  }
  f.del("f");
  f.put("unwatched", "");
  Watching w(f);
  w.stream->create({.key = "a", .range_end = "g", .start_revision = 8, .prev_kv = true});
  REQUIRE(w.next()->created);
  Strings parts;
  for (auto rest = w.next(); rest;) {
    WatchResponse part = *rest;
    rest = w.stream->fill_and_split(part, 25'000).value();
    for (const Event& event : part.events) CHECK(event.prev_kv);
    parts.push_back(Watching::text(part));
  }
  CHECK(parts == Strings{"0: del a=@8 del b=@9 r9", "0: put c=@10 put d=@10 put e=@10 r10",
                         "0: del f=@11 r12"});
}

TEST_CASE("streams share the memory of a burst, and return it when they are read or closed") {
  Fixture f;
  const auto budget = std::make_shared<BurstBudget>([] { return 110'000; });
  for (const bool reads : {false, true, false}) {
    std::vector<std::shared_ptr<WatchQueue>> queues;
    std::vector<std::unique_ptr<WatchStream>> streams;
    for (int i = 0; i < 10; ++i) {
      queues.push_back(std::make_shared<WatchQueue>(
          nullptr, WatchQueue::kLimit, [] { return 0; }, budget));
      streams.emplace_back(f.store->watch_stream(queues.back()))->create({.key = "a"});
    }
    for (int i = 0; i < 5; ++i) f.put("a", std::string(10'000, 'v'));
    CHECK(f.store->watch_stats().slow_watchers == 0);
    f.put("a", std::string(10'000, 'v'));
    CHECK(f.store->watch_stats().slow_watchers == 10);
    for (const auto& queue : queues) {
      while (reads && queue->take()) {
      }
    }
  }
}

TEST_CASE("a watch that has fallen behind leaves the burst budget to the others") {
  Fixture f;
  const auto budget = std::make_shared<BurstBudget>([] { return 1 << 20; });
  const auto queue = std::make_shared<WatchQueue>(
      nullptr, 8, [] { return 1000; }, budget);
  const auto stream = f.store->watch_stream(queue);
  stream->create({.key = "a"});
  for (int i = 0; i < 100; ++i) f.put("a", std::string(1000, 'v'));
  CHECK_FALSE(budget->hold(&f, 1 << 20));
  while (queue->take()) {
  }
  f.world.run_for(std::chrono::seconds(1));
  CHECK(budget->hold(&f, 1 << 20));
}

namespace {

struct ScriptedPacer : WatchPacer {
  bool keeps_up() const override { return is_reading; }
  std::size_t replay_window() const override { return SIZE_MAX; }
  bool may_replay(bool /*has_replayed*/) override { return !is_waiting; }
  bool accepts_replay(std::size_t /*bytes*/, std::size_t /*queued*/) override {
    is_waiting = !has_memory;
    return has_memory;
  }
  void on_live(std::size_t /*bytes*/) override {}

  bool is_reading = true;
  bool has_memory = true;
  bool is_waiting = false;
};

/// A stream that has neither room of its own nor a budget for bursts.
struct StreamWithoutRoom {
  StreamWithoutRoom() {
    w.queue = std::make_shared<WatchQueue>(
        nullptr, WatchQueue::kLimit, [] { return 0; },
        std::make_shared<BurstBudget>([] { return 0; }), &pacer);
    w.stream = member.store->watch_stream(w.queue);
    w.stream->create({.key = "a"});
    w.all();
  }
  Fixture member;
  ScriptedPacer pacer;
  Watching w{member};
};

}  // namespace

TEST_CASE_FIXTURE(StreamWithoutRoom, "a compaction cancels no watch whose client keeps up") {
  member.put("a", "1");
  REQUIRE(member.store->compact(member.put("c", "")));
  CHECK(w.all() == Strings{"0: put a=1@2 r2"});
  pacer.is_reading = false;
  member.put("a", "2");
  REQUIRE(member.store->compact(member.put("c", "")));
  CHECK(w.all() == Strings{"0: canceled compacted 5 r0"});
}

TEST_CASE_FIXTURE(StreamWithoutRoom, "a replay that finds no memory is read again after the wait") {
  pacer.is_reading = pacer.has_memory = false;
  member.put("a", "1");
  member.world.run_for(std::chrono::seconds(1));
  CHECK(w.queue->size() == 0);
  CHECK(member.store->watch_stats().records_replayed == 1);
  pacer.has_memory = true;
  pacer.is_waiting = false;
  member.world.run_for(std::chrono::seconds(1));
  CHECK(w.all() == Strings{"0: put a=1@2 r2"});
}
