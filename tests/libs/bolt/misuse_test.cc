#include "support.h"
#include "truss/common/testing/sim_file_system.h"

// An application's mistakes must give errors, and leave the database intact.
using namespace truss;
using namespace truss::bolt;
using namespace truss::bolt::testing;

namespace {

struct SmallDatabase {
  SmallDatabase() { fill(*db, "b", 0, 500, "value"); }
  static bool rejected(const auto& result) {
    return !result && result.error().code == Code::kFailedPrecondition;
  }

  truss::testing::SimFileSystem fs;
  std::unique_ptr<DB> db = open_db(fs, "/db", {.page_checksums = true});
};

}  // namespace

TEST_CASE_FIXTURE(SmallDatabase, "bolt misuse: handles of an ended transaction are rejected") {
  std::optional<Tx> tx = must(db->begin_write());
  Bucket stale = bucket_of(*tx, "b");
  Cursor cursor = stale.cursor();
  must(cursor.first());
  SUBCASE("committed") { must(tx->commit()); }
  SUBCASE("replaced") { *tx = must(db->begin_read()); }
  SUBCASE("destroyed with its database") {
    tx.reset();
    db.reset();
    db = open_db(fs, "/db");
  }
  Tx next = must(db->begin_write());
  const Bucket other = must(next.create_bucket("other"));
  CHECK(rejected(stale.put("k", "v")));
  CHECK(rejected(stale.get(key_of(1))));
  CHECK(rejected(stale.next_sequence()));
  CHECK(rejected(stale.cursor().last()));
  CHECK(rejected(cursor.next()));
  CHECK(rejected(cursor.remove()));
  CHECK(!next.top().move_bucket("other", stale));
  CHECK(pairs_of(other).empty());
}

TEST_CASE_FIXTURE(SmallDatabase, "bolt misuse: handles follow a move, and its source is rejected") {
  const auto tx = std::make_unique<Tx>(must(db->begin_write()));
  const auto cursor = std::make_unique<Cursor>(bucket_of(*tx, "b").cursor());
  const Tx moved_tx = std::move(*tx);
  Cursor moved_cursor = std::move(*cursor);
  tx->rollback();
  CHECK(rejected(tx->commit()));
  CHECK(rejected(tx->bucket("b")));
  CHECK(rejected(cursor->first()));
  CHECK(must(moved_cursor.first())->value == "value");
}

TEST_CASE_FIXTURE(SmallDatabase, "bolt misuse: transactions can outlive their database") {
  Tx reader = must(db->begin_read());
  Tx writer = must(db->begin_write());
  must(writer.remove_bucket("b"));
  db.reset();
  CHECK(rejected(writer.commit()));
  CHECK(pairs_of(bucket_of(reader, "b")).size() == 500);
  CHECK(!DB::open(fs, "/db", {}));
  reader.rollback();
  CHECK(must(must(open_db(fs, "/db")->begin_read()).bucket("b")));
}

TEST_CASE_FIXTURE(SmallDatabase, "bolt misuse: a sink can destroy the transaction that it copies") {
  std::optional<Tx> tx = must(db->begin_read());
  const auto copy = must(fs.open("/copy", {.write = true, .create = true}));
  must(tx->write_to([&](ByteView piece) {
    tx.reset();
    for (int i = 0; i < 4; ++i) fill(*db, "b", 0, 500, "later");
    return copy->pwrite(piece, must(copy->size()));
  }));
  CHECK(db->stats().open_readers == 0);
  db = open_db(fs, "/copy");
  tx = must(db->begin_read());
  CHECK(get(bucket_of(*tx, "b"), key_of(7)) == "value");
}

TEST_CASE_FIXTURE(SmallDatabase, "bolt misuse: reports of corruption can call the database") {
  std::optional<Tx> tx;
  int calls = 0;
  const auto listener = [&](const Corruption&) {
    ++calls;
    CHECK(!bucket_of(*tx, "b").get(key_of(250)));
    CHECK(rejected(tx->commit()));  // The removal is half done.
    tx.reset();
  };
  db.reset();
  db = open_db(fs, "/db", {.on_corruption = listener});
  const auto offset = must(read_file(fs, "/db")).find(key_of(250) + "value");
  must(must(fs.open("/db", {.write = true}))->pwrite("x", offset));
  tx = must(db->begin_write());
  CHECK(tx->remove_bucket("b").error().code == Code::kCorruption);
  CHECK(calls == 1);
  CHECK(must(db->check([&](const std::string& fault) { fill(*db, "log", 0, 1, fault); })) == 1);
}

TEST_CASE_FIXTURE(SmallDatabase, "bolt misuse: remove_all accepts keys that do not ascend") {
  Tx tx = must(db->begin_write());
  const ByteView keys[] = {"000499", "000000"};
  must(bucket_of(tx, "b").remove_all(keys));
  CHECK(pairs_of(bucket_of(tx, "b")).size() == 498);
}

TEST_CASE_FIXTURE(SmallDatabase, "bolt options: each one works alone") {
  CommitTimes times;
  SystemClock clock;
  const Options all[] = {{.no_freelist_sync = false},
                         {.freelist_type = FreelistType::kArray},
                         {.map_populate = true},
                         {.initial_mmap_size = 1},
                         {.page_size = 65536},
                         {.no_sync = true},
                         {.no_grow_sync = true},
                         {.low_memory = true},
                         {.walk_threads = 0},
                         {.max_size_bytes = UINT64_MAX},
                         {.defragment_pages = UINT64_MAX},
                         {.defragment_free_bytes = 0},
                         {.strict = true},
                         {.lock_timeout = Duration::max()},
                         {.clock = &clock},
                         {.times = &times},
                         {.defragment_in_commits = false},
                         {.reuse_memory = true}};
  for (const Options& options : all) {
    fill(*open_db(fs, "/alone", options), "b", 0, 200, "v");
    check_sound(*open_db(fs, "/alone", options));
    must(fs.remove("/alone"));
  }
  const Duration timeout = std::chrono::milliseconds(20);
  const MonoTime start = clock.now();
  CHECK(!DB::open(fs, "/db", {.lock_timeout = timeout}));
  CHECK(clock.now() - start >= timeout);
}
