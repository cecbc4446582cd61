#include "truss/bolt/unused_space.h"

#include "support.h"
#include "truss/common/testing/sim_file_system.h"

namespace truss::bolt::testing {
namespace {

/// A file in which most keys and values have a mark. The keys are long, so the tree has three
/// levels.
struct MarkedFile {
  MarkedFile() {
    edit([](Bucket bucket, const std::string& key) { must(bucket.put(key, key + key)); });
  }
  void edit(const std::function<void(Bucket, const std::string&)>& change) {
    Tx tx = must(db->begin_write());
    Bucket outer = must(tx.create_bucket_if_absent("outer"));
    const Bucket nested = must(outer.create_bucket_if_absent("nested"));
    for (const Bucket& bucket : {outer, nested}) {
      for (int i = 0; i < 600; ++i)
        change(bucket,
               key_of(i) + (i % 3 == 2 ? "kept" : "MARK") + std::string(i == 9 ? 9000 : 90, 'k'));
    }
    must(tx.commit());
  }
  void remove_marked() {
    edit([](Bucket bucket, const std::string& key) {
      if (has_mark(key)) must(bucket.remove(key));
    });
  }
  static bool has_mark(ByteView bytes) { return bytes.find("MARK") != ByteView::npos; }
  void check_erased(const std::string& bytes) {
    CHECK_FALSE(has_mark(bytes));
    must(must(disk.open("/copy", {.write = true, .create = true, .truncate = true}))
             ->pwrite(bytes, 0));
    const auto copy = open_db(disk, "/copy");
    check_sound(*copy);
    Tx tx = must(copy->begin_read());
    CHECK(pairs_of(*must(bucket_of(tx, "outer").bucket("nested"))).size() == 200);
  }

  truss::testing::SimFileSystem disk;
  std::unique_ptr<DB> db = open_db(disk, "/db", {.page_checksums = true});
};

TEST_CASE_FIXTURE(MarkedFile, "unused space: no copy has a deleted key or value") {
  remove_marked();
  std::string bytes = must(read_file(disk, "/db"));
  REQUIRE(has_mark(bytes));
  SUBCASE("an image") {
    bytes.clear();
    must(must(db->begin_read()).write_to([&](ByteView piece) {
      bytes += piece;
      return Result<>();
    }));
  }
  SUBCASE("pieces that begin inside pages") {
    const UnusedPages unused = must(UnusedPages::of_newest(*db));
    for (std::size_t at = 0; at < bytes.size(); at += 1000)
      unused.blank(at, {bytes.data() + at, std::min<std::size_t>(1000, bytes.size() - at)});
  }
  SUBCASE("a closed file with a stored freelist") {
    db.reset();
    open_db(disk, "/db", {.no_freelist_sync = false});
    const auto file = must(disk.open("/db", {.write = true}));
    CHECK(must(erase_unused_space(*file, "/db")));
    CHECK_FALSE(must(erase_unused_space(*file, "/db")));
    bytes = must(read_file(disk, "/db"));
  }
  check_erased(bytes);
}

TEST_CASE_FIXTURE(MarkedFile, "unused space: an erasure waits for readers, and allows commits") {
  Tx reader = must(db->begin_read());
  remove_marked();
  OnlineErasure erasure;
  for (int i = 0; i < 3; ++i) CHECK(must(erasure.step(*db)) == OnlineErasure::Status::kBlocked);
  CHECK(pairs_of(bucket_of(reader, "outer")).size() == 601);
  reader.rollback();
  reader = must(db->begin_read());
  do {
    fill(*db, "outer", 0, 20, "new");
  } while (must(erasure.step(*db)) == OnlineErasure::Status::kMore);
  CHECK(pairs_of(bucket_of(reader, "outer")).size() == 201);
  check_erased(must(read_file(disk, "/db")));
}

}  // namespace
}  // namespace truss::bolt::testing
