#include <algorithm>
#include <set>

#include "support.h"
#include "truss/bolt/leaves.h"
#include "truss/common/testing/sim_file_system.h"

using namespace truss;
using namespace truss::bolt;
using namespace truss::bolt::testing;

namespace {

std::string at(Result<std::optional<KeyValue>> result) {
  const auto kv = must(std::move(result));
  return kv ? std::string(kv->key) : "(end)";
}

struct Fixture {
  truss::testing::SimFileSystem fs;
  std::unique_ptr<DB> db = open_db(fs, "/db", {.page_size = 1024});
};

}  // namespace

TEST_CASE_FIXTURE(Fixture, "bolt cursor: walks many levels both ways") {
  fill(*db, "key", 0, 5000, "some value of a few bytes");
  Tx tx = must(db->begin_read());
  Cursor c = bucket_of(tx, "key").cursor();
  int n = 0;
  for (auto kv = must(c.first()); kv; kv = must(c.next())) REQUIRE(kv->key == key_of(n++));
  CHECK(n == 5000);
  for (auto kv = must(c.last()); kv; kv = must(c.prev())) REQUIRE(kv->key == key_of(--n));
  CHECK(n == 0);
}

TEST_CASE_FIXTURE(Fixture,
                  "bolt cursor: finds its place among keys that are short or begin alike") {
  std::set<std::string> keys;
  for (int n = 0; n < 60; ++n) {
    std::string key = n % 7 == 3 ? "revis" : "revision";
    if (n >= 40) key = key_of(n) + "-long";
    keys.insert(key += static_cast<char>('A' + n * 17 % 60));
    Tx tx = must(db->begin_write());
    must(must(tx.create_bucket_if_absent("key")).put(key, "v"));
    must(tx.commit());
    Tx reader = must(db->begin_read());
    const Bucket bucket = bucket_of(reader, "key");
    for (const std::string& there : keys) {
      REQUIRE(get(bucket, there) == "v");
      for (const std::string& probe : {there, there + '\0', there.substr(0, there.size() - 1)}) {
        const auto expected = keys.lower_bound(probe);
        REQUIRE(at(bucket.cursor().seek(probe)) == (expected == keys.end() ? "(end)" : *expected));
      }
    }
  }
}

TEST_CASE_FIXTURE(Fixture, "bolt leaves: come in order, but for those that are known") {
  struct Reader final : LeafReader {
    Result<bool> known(std::uint64_t id) override {
      asked.push_back(id);
      return taken == asked.size();
    }
    Result<> pair(const KeyValue& pair) override {
      keys.emplace_back(pair.key);
      if (keys.size() == most) return fail(Code::kCanceled, "enough");
      return {};
    }
    std::vector<std::uint64_t> asked;
    std::vector<std::string> keys;
    std::size_t taken = 0;  // the page asked for at that place is known
    std::size_t most = 0;
  };
  fill(*db, "key", 0, 3000, "some value of a few bytes");
  fill(*db, "small", 0, 2, "v");  // inline
  Tx tx = must(db->begin_read());
  Reader all, small, stopped;
  must(read_leaves(bucket_of(tx, "key"), all));
  REQUIRE(all.keys.size() == 3000);
  for (int i = 0; i < 3000; ++i) REQUIRE(all.keys[static_cast<std::size_t>(i)] == key_of(i));
  must(read_leaves(bucket_of(tx, "small"), small));
  CHECK(small.keys.size() == 2);
  stopped.most = 10;
  CHECK(read_leaves(bucket_of(tx, "key"), stopped).error().code == Code::kCanceled);
  for (std::size_t taken = 1; taken <= all.asked.size(); taken += 7) {
    Reader most;
    most.taken = taken;
    must(read_leaves(bucket_of(tx, "key"), most));
    CHECK(most.keys.size() < 3000);  // that page, or all below it
    CHECK(std::is_sorted(most.keys.begin(), most.keys.end()));
  }
  Tx writing = must(db->begin_write());
  CHECK(!read_leaves(bucket_of(writing, "key"), all));
}

TEST_CASE_FIXTURE(Fixture, "bolt leaves: several readers have parts that follow each other") {
  struct Reader final : LeafReader {
    Result<bool> known(std::uint64_t) override { return true; }  // nobody asks
    Result<> pair(const KeyValue& pair) override {
      CHECK(!finished);
      if (pair.key == stop) return fail(Code::kCanceled, "enough");
      keys.emplace_back(pair.key);
      return {};
    }
    void finish() override { finished = true; }
    std::vector<std::string> keys;
    std::string stop;
    bool finished = false;
  };
  fill(*db, "key", 0, 20'000, std::string(100, 'v'));
  fill(*db, "small", 0, 2, "v");  // inline
  fill(*db, "medium", 0, 500, "v");
  Tx tx = must(db->begin_read());
  for (const std::size_t threads : {1U, 2U, 3U}) {
    const auto read = [&](ByteView bucket, const std::string& stop) {
      std::vector<Reader> readers(threads);
      std::vector<LeafReader*> all;
      for (Reader& reader : readers) all.push_back(&reader);
      readers.back().stop = stop;
      const Result<> outcome = read_leaves(bucket_of(tx, bucket), all);
      CHECK(outcome.has_value() == stop.empty());
      return readers;
    };
    int n = 0;
    for (const Reader& reader : read("key", "")) {
      CHECK(reader.finished);
      CHECK(reader.keys.size() > 20'000 / threads / 2);
      for (const std::string& key : reader.keys) REQUIRE(key == key_of(n++));
    }
    CHECK(n == 20'000);
    CHECK(!read("key", key_of(19'000)).back().finished);
    CHECK(read("small", "").front().keys.size() == 2);
    CHECK(read("medium", "").front().keys.size() == 500);
  }
}

TEST_CASE_FIXTURE(Fixture, "bolt cursor: seeks to the first key not below the target") {
  fill(*db, "key", 0, 2000, "v");
  Tx tx = must(db->begin_read());
  Cursor c = bucket_of(tx, "key").cursor();
  CHECK(at(c.seek("")) == key_of(0));
  CHECK(at(c.seek(key_of(777))) == key_of(777));
  CHECK(at(c.seek(key_of(777) + "!")) == key_of(778));
  CHECK(at(c.next()) == key_of(779));
  CHECK(at(c.prev()) == key_of(778));
  CHECK(at(c.prev()) == key_of(777));
  CHECK(at(c.seek("z")) == "(end)");
  CHECK(at(c.next()) == "(end)");
  CHECK(at(c.prev()) == key_of(1999));
  CHECK(at(c.next()) == "(end)");
}

TEST_CASE_FIXTURE(Fixture, "bolt cursor: fresh, and on an empty bucket") {
  {
    Tx tx = must(db->begin_write());
    Bucket b = must(tx.create_bucket("key"));
    Cursor c = b.cursor();
    CHECK(at(c.first()) == "(end)");
    CHECK(at(c.last()) == "(end)");
    CHECK(at(c.seek("a")) == "(end)");
    CHECK(c.remove().error().code == Code::kFailedPrecondition);
    must(tx.commit());
  }
  fill(*db, "key", 0, 3, "v");
  Tx tx = must(db->begin_read());
  Cursor forward = bucket_of(tx, "key").cursor();
  CHECK(at(forward.next()) == key_of(0));
  CHECK(at(forward.prev()) == "(end)");
  CHECK(at(forward.next()) == key_of(0));
  Cursor top = tx.cursor();
  CHECK(at(top.first()) == "key");
  CHECK(at(top.next()) == "(end)");
}

TEST_CASE_FIXTURE(Fixture, "bolt cursor: marks nested buckets") {
  Tx tx = must(db->begin_write());
  Bucket b = must(tx.create_bucket("key"));
  must(b.create_bucket("b"));
  must(b.put("a", "1"));
  Cursor c = b.cursor();
  CHECK(!must(c.first())->is_bucket);
  const auto nested = must(c.next());
  CHECK(nested->is_bucket);
  CHECK(nested->value.empty());
}

TEST_CASE_FIXTURE(Fixture, "bolt cursor: removing as it goes leaves the others") {
  fill(*db, "key", 0, 3000, "value value value");
  {
    Tx tx = must(db->begin_write());
    Cursor c = bucket_of(tx, "key").cursor();
    int n = 0;
    for (auto kv = must(c.first()); kv; kv = must(c.next()), ++n) {
      REQUIRE(kv->key == key_of(n));
      if (n % 10 != 0) must(c.remove());
    }
    CHECK(n == 3000);
    must(tx.commit());
  }
  check_sound(*db);
  Tx tx = must(db->begin_read());
  Cursor c = bucket_of(tx, "key").cursor();
  int n = 0;
  for (auto kv = must(c.first()); kv; kv = must(c.next()), n += 10) REQUIRE(kv->key == key_of(n));
  CHECK(n == 3000);
}

TEST_CASE_FIXTURE(Fixture, "bolt cursor: a removal leaves it between its neighbours") {
  fill(*db, "key", 0, 1000, "value value value");
  Tx tx = must(db->begin_write());
  Bucket b = bucket_of(tx, "key");
  for (int n = 1; n + 3 < 1000; n += 4) {  // n - 1 and n + 3 stay
    Cursor c = b.cursor();
    REQUIRE(at(c.seek(key_of(n))) == key_of(n));
    must(c.remove());
    must(c.remove());  // has nothing more to do
    REQUIRE(at(c.prev()) == key_of(n - 1));
    REQUIRE(at(c.next()) == key_of(n + 1));
    must(c.remove());
    REQUIRE(at(c.next()) == key_of(n + 2));
    must(c.remove());
    must(b.put(key_of(n + 2), "back"));
    REQUIRE(at(c.next()) == key_of(n + 3));
    REQUIRE(at(c.prev()) == key_of(n + 2));
    must(c.remove());
    must(b.put(key_of(n + 2), "back"));
    must(c.remove());  // that too
    REQUIRE(get(b, key_of(n + 2)) == "(none)");
  }
  must(tx.commit());
  check_sound(*db);
}

TEST_CASE_FIXTURE(Fixture, "bolt cursor: sees what another one removed") {
  fill(*db, "key", 0, 1000, "value value value");
  Tx tx = must(db->begin_write());
  Cursor ahead = bucket_of(tx, "key").cursor(), behind = bucket_of(tx, "key").cursor();
  REQUIRE(at(ahead.first()) == key_of(0));
  REQUIRE(at(behind.first()) == key_of(0));
  for (int n = 1; n < 1000; n += 2) {
    REQUIRE(at(ahead.next()) == key_of(n));
    must(ahead.remove());
    REQUIRE(at(behind.next()) == (n == 999 ? "(end)" : key_of(n + 1)));
    REQUIRE(at(ahead.next()) == (n == 999 ? "(end)" : key_of(n + 1)));
  }
}

TEST_CASE_FIXTURE(Fixture, "bolt cursor: removes pairs, no buckets") {
  Tx tx = must(db->begin_write());
  Bucket b = must(tx.create_bucket("key"));
  must(b.create_bucket("nested"));
  must(b.put("pair", "v"));
  Cursor c = b.cursor();
  REQUIRE(at(c.first()) == "nested");
  CHECK(c.remove().error().code == Code::kInvalidArgument);
  REQUIRE(at(c.next()) == "pair");
  must(c.remove());
  CHECK(at(c.next()) == "(end)");
  CHECK(at(c.prev()) == "nested");
  must(tx.commit());
  Tx reading = must(db->begin_read());
  Cursor refused = bucket_of(reading, "key").cursor();
  REQUIRE(at(refused.first()) == "nested");
  CHECK(refused.remove().error().code == Code::kFailedPrecondition);
}

TEST_CASE_FIXTURE(Fixture, "bolt cursor: stays in place through any change of its bucket") {
  fill(*db, "key", 0, 100, "v");
  Tx tx = must(db->begin_write());
  Bucket b = bucket_of(tx, "key");
  Cursor c = b.cursor();
  CHECK(at(c.seek(key_of(50))) == key_of(50));
  for (int i = 100; i < 3000; ++i) must(b.put(key_of(i), "v"));
  must(b.put(key_of(50) + "a", "v"));
  CHECK(at(c.next()) == key_of(50) + "a");
  must(b.remove(key_of(50) + "a"));
  must(b.remove(key_of(50)));
  CHECK(at(c.prev()) == key_of(49));
  must(b.remove(key_of(49)));
  CHECK(at(c.next()) == key_of(51));
  must(tx.remove_bucket("key"));
  CHECK(c.next().error().code == Code::kFailedPrecondition);
}

TEST_CASE_FIXTURE(Fixture, "bolt cursor: views outlast the transaction's other changes") {
  fill(*db, "key", 0, 10, "first");
  Tx tx = must(db->begin_write());
  Bucket b = bucket_of(tx, "key");
  const ByteView old = *must(b.get(key_of(3)));
  must(b.put(key_of(3), "second"));
  const ByteView fresh = *must(b.get(key_of(3)));
  for (int i = 10; i < 5000; ++i) must(b.put(key_of(i), "v"));
  must(b.put(key_of(3), "third"));
  CHECK(old == "first");
  CHECK(fresh == "second");
}

TEST_CASE("bolt cursor: turning around many times is not mistaken for a cycle") {
  truss::testing::SimFileSystem fs;
  const auto db = open_db(fs, "/db");
  fill(*db, "b", 0, 20, std::string(500, 'v'));
  Tx tx = must(db->begin_read());
  Cursor cursor = bucket_of(tx, "b").cursor();
  must(cursor.first());
  for (int step = 0; step < 400; ++step)
    REQUIRE(must(step / 10 % 2 == 0 ? cursor.next() : cursor.prev()));
}

TEST_CASE("bolt cursor: draining skips emptied leaves, but finds keys that are put into them") {
  truss::testing::SimFileSystem fs;
  const auto db = open_db(fs, "/db", {.page_size = 1024});
  fill(*db, "b", 0, 3000, std::string(150, 'v'));
  Tx tx = must(db->begin_write());
  Bucket bucket = bucket_of(tx, "b");
  auto left = pairs_of(bucket);
  SeededRandom random(1);
  while (!left.empty()) {
    if (random.below(8) == 0) {
      const std::string key = key_of(static_cast<int>(random.below(3000)));
      must(bucket.put(key, left[key]));
    }
    Cursor cursor = bucket.cursor();
    const auto way = random.below(3);
    const auto expected = way == 0   ? left.begin()
                          : way == 1 ? std::prev(left.end())
                                     : left.lower_bound(key_of(1200));
    const auto found = must(way == 0   ? cursor.first()
                            : way == 1 ? cursor.last()
                                       : cursor.seek(key_of(1200)));
    REQUIRE(found.has_value() == (expected != left.end()));
    if (!found) continue;
    REQUIRE(found->key == expected->first);
    must(cursor.remove());
    left.erase(expected);
  }
  must(tx.commit());
  check_sound(*db);
}
