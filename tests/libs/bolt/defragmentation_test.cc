#include <deque>
#include <optional>

#include "support.h"
#include "truss/bolt/unused_space.h"
#include "truss/common/random.h"
#include "truss/common/testing/sim_file_system.h"
#include "truss/test_support/soak.h"

using namespace truss;
using namespace truss::bolt;
using namespace truss::bolt::testing;

namespace {

using Pairs = std::map<std::string, std::string>;

/// The options that `member` uses, but without a minimum file size.
Options small_steps() {
  Options options;
  options.defragment_pages = 64;
  options.defragment_free_bytes = 64 * 1024;
  return options;
}

/// Fills bucket "key" and randomly deletes nine in ten pairs, so that the remaining pairs are
/// scattered across the file.
Pairs fill_and_thin(DB& db, int keys, std::size_t value_bytes) {
  for (int i = 0; i < keys; i += 1000) {
    fill(db, "key", i, std::min(i + 1000, keys), std::string(value_bytes, 'v'));
  }
  SeededRandom random(5);
  for (int i = 0; i < keys; i += 1000) {
    Tx tx = must(db.begin_write());
    Bucket bucket = bucket_of(tx, "key");
    for (int k = i; k < std::min(i + 1000, keys); ++k) {
      if (random.below(10) != 0) must(bucket.remove(key_of(k)));
    }
    must(tx.commit());
  }
  Tx tx = must(db.begin_read());
  return pairs_of(bucket_of(tx, "key"));
}

/// Commits a small write to another bucket, as a member does.
void small_commit(DB& db, int n) {
  Tx tx = must(db.begin_write());
  must(must(tx.create_bucket_if_absent("meta")).put("index", std::to_string(n)));
  must(tx.commit());
}

int commit_until_done(DB& db) {
  int commits = 0;
  while (db.stats().to_defragment && commits < 5000) small_commit(db, ++commits);
  return commits;
}

Pairs keys_in(DB& db) {
  Tx tx = must(db.begin_read());
  return pairs_of(bucket_of(tx, "key"));
}

/// Returns the high-water mark, in bytes, of a new file that holds only `pairs`, written in order.
std::uint64_t size_alone(const Pairs& pairs) {
  truss::testing::SimFileSystem fs;
  const auto db = open_db(fs, "/db");
  Tx tx = must(db->begin_write());
  Bucket bucket = must(tx.create_bucket("key"));
  bucket.set_fill_percent(0.9);
  for (const auto& [key, value] : pairs) must(bucket.put(key, value));
  must(tx.commit());
  return db->stats().size_bytes;
}

}  // namespace

TEST_CASE("bolt defragmentation: ordinary commits shrink a mostly empty file") {
  for (const std::size_t value_bytes : {100, 1000, 9000}) {
    for (const bool unsynced : {true, false}) {
      // By default, each size is tested with only one freelist format.
      if (truss::test_support::usual_stride() > 1 && unsynced == (value_bytes == 1000)) continue;
      CAPTURE(value_bytes);
      CAPTURE(unsynced);
      truss::testing::SimFileSystem fs;
      Options options = small_steps();
      options.no_freelist_sync = unsynced;
      auto db = open_db(fs, "/db", options);
      const Pairs left = fill_and_thin(*db, 6000, value_bytes);
      commit_until_done(*db);
      CHECK(db->stats().size_bytes < size_alone(left) * 13 / 10);
      CHECK(fs.stat("/db")->size < 2 * db->stats().size_bytes + 65536);
      check_sound(*db);
      CHECK(keys_in(*db) == left);
      db.reset();
      db = open_db(fs, "/db");
      check_sound(*db);
      CHECK(keys_in(*db) == left);
    }
  }
}

TEST_CASE("bolt defragmentation: no commit writes much more than its page budget") {
  truss::testing::SimFileSystem fs;
  const auto db = open_db(fs, "/db", small_steps());
  fill_and_thin(*db, 20000, 300);
  std::uint64_t most = 0;
  for (int n = 0; n < 5000 && db->stats().to_defragment; ++n) {
    const std::uint64_t before = db->stats().pages_written;
    small_commit(*db, n);
    most = std::max(most, db->stats().pages_written - before);
  }
  CHECK(most > 16);
  CHECK(most < 64 + 32);  // the allowance covers the parent branches
}

TEST_CASE("bolt defragmentation: each commit truncates only a bounded amount") {
  truss::testing::SimFileSystem fs;
  const auto db = open_db(fs, "/db", small_steps());
  fill_and_thin(*db, 6000, 9000);
  std::uint64_t size = fs.stat("/db")->size;
  std::uint64_t most = 0;
  for (int n = 0; n < 5000 && db->stats().to_defragment; ++n) {
    small_commit(*db, n);
    const std::uint64_t left = fs.stat("/db")->size;
    most = std::max(most, size - std::min(size, left));
    size = left;
  }
  CHECK(most == 2u << 20);
  CHECK(size < 2 * db->stats().size_bytes + 65536);
}

TEST_CASE("bolt defragmentation: a compact file is not changed") {
  truss::testing::SimFileSystem fs;
  const auto db = open_db(fs, "/db", small_steps());
  for (int i = 0; i < 5000; i += 500) fill(*db, "key", i, i + 500, std::string(200, 'v'));
  commit_until_done(*db);
  const std::uint64_t before = db->stats().pages_written;
  for (int n = 0; n < 100; ++n) small_commit(*db, n);
  CHECK(db->stats().pages_written - before <= 100 * 3);
}

TEST_CASE("bolt defragmentation: the file is not truncated while readers use its last pages") {
  TempDir dir;  // accessing a real mapping past the end of its file faults
  const auto db = open_db(dir.fs, dir.file("db"), small_steps());
  const Pairs left = fill_and_thin(*db, 20000, 500);
  const std::uint64_t size = dir.fs.stat(dir.file("db"))->size;
  std::optional<Tx> reader = must(db->begin_read());
  commit_until_done(*db);
  std::uint64_t read = 0;
  must(reader->write_to([&](ByteView piece) -> Result<> {
    for (const char c : piece) read += c == 'v' ? 1 : 0;
    return {};
  }));
  CHECK(read >= left.size() * 500);
  CHECK(pairs_of(bucket_of(*reader, "key")) == left);
  CHECK(dir.fs.stat(dir.file("db"))->size == size);
  reader.reset();
  for (int n = 0; n < 200; ++n) small_commit(*db, n);
  commit_until_done(*db);
  CHECK(dir.fs.stat(dir.file("db"))->size < size / 2 + (17 << 20));
  CHECK(db->stats().size_bytes < size_alone(left) * 13 / 10);
  CHECK(keys_in(*db) == left);
}

TEST_CASE("bolt defragmentation: a concurrent copy can read up to the end of its state") {
  const TempDir dir;
  PosixFileSystem fs;
  const auto db = open_db(fs, dir.file("db"), small_steps());
  fill_and_thin(*db, 20000, 500);
  const std::uint64_t size = must(fs.stat(dir.file("db"))).size;
  std::deque<Tx> readers;  // no reader is old enough to pin the pages at the end
  for (int n = 0; n < 5000 && (db->stats().to_defragment || n % 8 != 0); ++n) {
    small_commit(*db, n);
    readers.push_back(must(db->begin_read()));
    if (readers.size() > 4) readers.pop_front();
    std::uint64_t sum = 0;
    must(readers.front().write_to([&](ByteView piece) -> Result<> {
      for (std::size_t i = 0; i < piece.size(); i += 4096) sum += piece[i] == 0 ? 0 : 1;
      return {};
    }));
    REQUIRE(sum > 0);
  }
  readers.clear();
  small_commit(*db, 0);
  CHECK(must(fs.stat(dir.file("db"))).size < size / 2);
}

TEST_CASE("bolt defragmentation: on demand, step by step, between other commits") {
  truss::testing::SimFileSystem fs;
  const auto db = open_db(fs, "/db");
  Pairs left = fill_and_thin(*db, 10000, 200);
  const std::uint64_t size = db->stats().size_bytes;
  CHECK_FALSE(db->stats().to_defragment);
  int steps = 0;
  for (bool more = must(db->defragment(4, true)); more; ++steps) {
    fill(*db, "key", 9990, 10000, std::to_string(steps));
    more = must(db->defragment(4, false));
  }
  for (int k = 9990; k < 10000; ++k) left[key_of(k)] = std::to_string(steps - 1);
  CHECK(steps > 10);
  CHECK(db->stats().size_bytes < size / 4);
  CHECK(keys_in(*db) == left);
  check_sound(*db);
  CHECK_FALSE(must(db->defragment(64, false)));
}

TEST_CASE("bolt defragmentation: joined gaps take the leaves that were too large for them") {
  for (const FreelistType type : {FreelistType::kHashMap, FreelistType::kArray}) {
    truss::testing::SimFileSystem fs;
    const auto db = open_db(fs, "/db", {.freelist_type = type});
    fill(*db, "key", 0, 240, std::string(8000, 'v'));
    fill(*db, "key", 240, 250, std::string(50'000, 'w'));
    Tx thin = must(db->begin_write());
    for (int k = 0; k < 240; ++k) {
      if (k % 8 >= 2) must(bucket_of(thin, "key").remove(key_of(k)));
    }
    must(thin.commit());
    const Pairs left = keys_in(*db);
    const auto run_pass = [&db](bool from_start) {
      while (must(db->defragment(64, std::exchange(from_start, false)))) check_sound(*db);
    };
    for (int pass = 0; pass < 3; ++pass) run_pass(true);
    REQUIRE(db->stats().size_bytes > db->stats().in_use_bytes * 15 / 10);
    for (int round = 0; round < 4 && must(join_gaps(*db)); ++round) {
      run_pass(false);
      run_pass(true);
      run_pass(true);
    }
    CHECK(db->stats().size_bytes < db->stats().in_use_bytes * 13 / 10);
    CHECK(keys_in(*db) == left);
  }
}
