#include <algorithm>
#include <random>

#include "page_checksum.h"
#include "support.h"
#include "truss/bolt/borrowed_values.h"
#include "truss/bolt/builder.h"
#include "truss/bolt/image_verifier.h"
#include "truss/bolt/immutable_lookup.h"
#include "truss/bolt/meta.h"
#include "truss/bolt/page.h"
#include "truss/bolt/sound_root.h"
#include "truss/bolt/verify.h"
#include "truss/common/crc32c.h"
#include "truss/common/testing/sim_file_system.h"

namespace truss::bolt::testing {
namespace {

using Contents = std::map<std::string, std::map<std::string, std::string>>;

Result<Contents> contents_of(Tx& tx) {
  Contents out;
  Cursor buckets = tx.cursor();
  TRUSS_ASSIGN(auto name, buckets.first());
  while (name) {
    TRUSS_ASSIGN(const auto bucket, tx.bucket(name->key));
    Cursor cursor = bucket->cursor();
    TRUSS_ASSIGN(auto pair, cursor.first());
    while (pair) {
      out[std::string(name->key)].emplace(pair->key, pair->value);
      TRUSS_ASSIGN(pair, cursor.next());
    }
    TRUSS_ASSIGN(name, buckets.next());
  }
  return out;
}

bool is_covered(const std::vector<Corruption>& corrupt, ByteView bucket, ByteView key) {
  return std::ranges::any_of(corrupt, [&](const Corruption& range) {
    const ByteView place = range.bucket.empty() ? bucket : key;
    return (range.bucket.empty() || range.bucket == bucket) && place >= range.first &&
           (!range.end || place < *range.end);
  });
}

/// A file with a tree of three levels, overflow pages, an inline bucket and free pages.
struct ChecksummedFile {
  static constexpr std::size_t kPage = 1024;

  /// If `adopted`, the leaves are written without checksums, as etcd writes them.
  explicit ChecksummedFile(bool adopted = false) {
    auto db = open_db(disk, "/db", {.page_size = kPage, .page_checksums = !adopted});
    fill(*db, "tree", 0, 150, std::string(80, 'o'));
    fill(*db, "tree", 0, 150, std::string(80, 'v'));
    fill(*db, "large", 0, 2, std::string(1500, 'l'));
    fill(*db, "inline", 0, 3, "i");
    db.reset();
    db = open_db(disk, "/db", {.page_checksums = true});
    must(db->rewrite_meta_pages());
    Tx tx = must(db->begin_read());
    REQUIRE(meta_of(tx).root_checksum);
    contents = must(contents_of(tx));
    image = must(read_file(disk, "/db")).substr(0, tx.size_bytes());
  }

  void write(std::uint64_t offset, ByteView bytes) {
    must(must(disk.open("/db", {.write = true}))->pwrite(bytes, offset));
  }
  void flip(std::uint64_t offset, int bit = 0) {
    write(offset, std::string(1, static_cast<char>(image[offset] ^ (1 << bit))));
  }

  /// Checks that every read gives the correct data or an error, and that verification locates
  /// each key that cannot be read. Then restores the file. Returns whether it was corrupt.
  bool check_and_restore(const std::string& bucket, const std::string& key) {
    const auto corrupt = must(verify_file(disk, "/db"));
    std::vector<Corruption> reported;
    const auto listener = [&](const Corruption& found) { reported.push_back(found); };
    const auto db = open_db(disk, "/db", {.read_only = true, .on_corruption = listener});
    Tx tx = must(db->begin_read());
    REQUIRE(meta_of(tx).root_checksum);
    const auto found = contents_of(tx);
    REQUIRE(found.has_value() == corrupt.empty());
    REQUIRE((found ? *found == contents : found.error().code == Code::kCorruption));
    REQUIRE(reported.empty() == corrupt.empty());
    REQUIRE(tx.write_to([](ByteView) { return Result<>(); }).has_value() == corrupt.empty());
    const auto value =
        tx.bucket(bucket).and_then([&](auto in) { return ImmutableLookup(*in).get(key); });
    REQUIRE((value ? *value == ByteView(contents[bucket][key]) : is_covered(corrupt, bucket, key)));
    write(0, image);
    return !corrupt.empty();
  }

  truss::testing::SimFileSystem disk;
  Contents contents;
  std::string image;
};

/// Writes a value with `options`, and corrupts it on disk. Returns whether a read notices that.
bool notices_corruption(FileSystem& disk, const Options& options) {
  const auto db = must(DB::open(disk, "/db", options));
  fill(*db, "b", 0, 1, "balance=100");
  check_sound(*db);
  const std::size_t at = must(read_file(disk, "/db")).find("balance=100");
  must(must(disk.open("/db", {.write = true}))->pwrite("balance=900", at));
  Tx tx = must(db->begin_read());
  return !tx.bucket("b").and_then([](auto bucket) { return bucket->get(key_of(0)); });
}

TEST_CASE("checksums: a new file gets them unless the program opts out") {
  truss::testing::SimFileSystem disk;
  SUBCASE("absent") { CHECK(notices_corruption(disk, {})); }
  SUBCASE("empty") {
    must(disk.open("/db", {.write = true, .create = true}));
    CHECK(notices_corruption(disk, {}));
  }
  SUBCASE("closed before its first commit") {
    check_sound(*must(DB::open(disk, "/db", {})));
    CHECK(must(verify_file(disk, "/db")).empty());
    CHECK(must(find_sound_root(disk, "/db")).damage.empty());
    CHECK(notices_corruption(disk, {.page_checksums = false}));
  }
  SUBCASE("opted out") { CHECK_FALSE(notices_corruption(disk, {.page_checksums = false})); }
}

TEST_CASE("checksums: a commit that is too large to keep its page images is intact") {
  truss::testing::SimFileSystem disk;
  const auto db = must(DB::open(disk, "/db", {}));
  const std::string value(900, 'v');
  // The second commit mixes new records with those of the file.
  for (const int first : {100'000, 105'000}) {
    Tx tx = must(db->begin_write());
    Bucket bucket = must(tx.create_bucket_if_absent("b"));
    borrow_values(bucket);
    for (int i = first; i < first + 20'000; i += 2)
      must(bucket.put(std::to_string(i + first % 3), value));
    must(tx.commit());
  }
  CHECK(must(verify_file(disk, "/db")).empty());
  Tx tx = must(db->begin_read());
  CHECK(get(bucket_of(tx, "b"), "124998") == value);
  CHECK(pairs_of(bucket_of(tx, "b")).size() == 20'000);
}

TEST_CASE("checksums: an existing file gets them only on request") {
  truss::testing::SimFileSystem disk;
  SUBCASE("it never had any") { must(DB::open(disk, "/db", {.page_checksums = false})); }
  SUBCASE("bbolt has written its meta pages since") {
    fill(*must(DB::open(disk, "/db", {})), "old", 0, 500, "v");
    const auto file = must(disk.open("/db", {.write = true}));
    for (const std::size_t meta : {0U, 4096U})
      must(file->pwrite(std::string(32, '\0'), meta + kMetaBytes));
  }
  CHECK_FALSE(notices_corruption(*disk.clone(), {}));
  CHECK(notices_corruption(disk, {.page_checksums = true}));
}

/// One leaf with a small value, a huge one, a nested bucket and another small value.
struct MixedLeaf {
  MixedLeaf() {
    Tx tx = must(db->begin_write());
    Bucket bucket = must(tx.create_bucket("b"));
    must(bucket.put("a-small", "first"));
    must(bucket.put("m-huge", huge));
    must(bucket.create_bucket("x-nested"));
    must(bucket.put("z-small", "last"));
    must(tx.commit());
  }
  void replace(ByteView old, ByteView bytes) {
    const std::size_t at = must(read_file(disk, "/db")).find(old);
    must(must(disk.open("/db", {.write = true}))->pwrite(bytes, at));
  }

  const std::string huge = std::string(1 << 20, 'h') + "the end";
  truss::testing::SimFileSystem disk;
  std::unique_ptr<DB> db = must(DB::open(disk, "/db", {}));
};

TEST_CASE_FIXTURE(MixedLeaf, "checksums: a huge value is verified only by the reads that need it") {
  Tx tx = must(db->begin_read());
  const Bucket bucket = bucket_of(tx, "b");
  CHECK((get(bucket, "m-huge") == huge));
  CHECK(get(bucket, "n") == "(none)");
  CHECK(pairs_of(bucket).size() == 4);
  replace("the end", "THE END");
  CHECK(get(bucket, "a-small") == "first");
  CHECK(get(bucket, "y") == "(none)");
  CHECK(must(bucket.bucket("x-nested")));
  CHECK(bucket.get("m-huge").error().code == Code::kCorruption);
  Cursor cursor = bucket.cursor();
  CHECK(must(cursor.seek("y"))->value == "last");
  CHECK(must(cursor.first())->value == "first");
  CHECK(cursor.next().error().code == Code::kCorruption);
  CHECK(must(cursor.seek("x-nested"))->is_bucket);
  CHECK(cursor.prev().error().code == Code::kCorruption);
  Tx write = must(db->begin_write());
  CHECK(get(bucket_of(write, "b"), "z-small") == "last");
  CHECK(bucket_of(write, "b").put("z-small", "new").error().code == Code::kCorruption);
}

TEST_CASE_FIXTURE(MixedLeaf,
                  "checksums: no corruption in a leaf with a huge value gives a wrong result") {
  ByteView key = "m-huge";
  SUBCASE("a lower key") { replace("m-huge", "c"); }
  SUBCASE("a higher key") { replace("m-huge", "p"); }
  SUBCASE("a key out of order") { replace("m-huge", "~"); }
  SUBCASE("a small value") {
    key = "a-small";
    replace("first", "F");
  }
  Tx tx = must(db->begin_read());
  const Bucket bucket = bucket_of(tx, "b");
  CHECK_FALSE(bucket.get(key));
  CHECK_FALSE(bucket.get("c-huge"));
  CHECK_FALSE(bucket.cursor().seek(key));
}

TEST_CASE("checksums: a flipped bit anywhere gives correct data or a located error") {
  for (const bool adopted : {false, true}) {
    ChecksummedFile file(adopted);
    std::mt19937 random(adopted ? 1 : 2);
    int corrupt = 0;
    // The meta pages are covered byte by byte, and the other pages by a sample.
    for (std::size_t at = 0; at < file.image.size();
         at += at < 2 * file.kPage && at % file.kPage < 120 ? 1 : 1 + random() % 64) {
      CAPTURE(at);
      file.flip(at, static_cast<int>(random() % 8));
      corrupt += file.check_and_restore("tree", key_of(static_cast<int>(random() % 150))) ? 1 : 0;
    }
    CHECK(corrupt > 1000);
  }
}

TEST_CASE("checksums: zeroed, misdirected and outdated pages are found") {
  ChecksummedFile file;
  const std::size_t pages = file.image.size() / file.kPage;
  int zeroed = 0, replaced = 0;
  for (std::size_t id = 0; id < pages; ++id) {
    CAPTURE(id);
    file.write(id * file.kPage, std::string(file.kPage, '\0'));
    zeroed += file.check_and_restore("large", key_of(1)) ? 1 : 0;
    if (id < kFirstDataPage) continue;
    std::string other = file.image.substr((2 + id % (pages - 2) / 2) * file.kPage, file.kPage);
    store_le(other.data(), std::uint64_t{id});
    file.write(id * file.kPage, other);
    replaced += file.check_and_restore("inline", key_of(1)) ? 1 : 0;
  }
  CHECK(zeroed > 30);
  CHECK(replaced > 30);
}

TEST_CASE("checksums: a lost write that leaves an older version of the same leaf is found") {
  truss::testing::SimFileSystem disk;
  auto db = open_db(disk, "/db", {.page_checksums = true});
  std::string before;
  for (char value = 'a'; value <= 'j'; ++value) {
    before = must(read_file(disk, "/db"));
    fill(*db, "b", 0, 20, std::string(100, value));
  }
  const std::size_t leaf = must(read_file(disk, "/db")).find(std::string(100, 'j')) / 4096 * 4096;
  REQUIRE(before.substr(leaf, 4096).find_first_not_of('\0') != std::string::npos);
  must(must(disk.open("/db", {.write = true}))->pwrite(before.substr(leaf, 4096), leaf));
  Tx tx = must(db->begin_read());
  CHECK_FALSE(bucket_of(tx, "b").get(key_of(3)));
  CHECK(verify(tx).size() == 1);
}

TEST_CASE("checksums: an intact leaf is not corrected into the one that its parent expects") {
  truss::testing::SimFileSystem disk;
  const auto db = open_db(disk, "/db", {.page_checksums = true});
  fill(*db, "b", 0, 20, std::string(100, 'v'));
  const std::string file = must(read_file(disk, "/db"));
  const std::string leaf = file.substr(file.find(std::string(100, 'v')) / 4096 * 4096, 4096);
  std::string flipped = leaf;
  flipped[4096 - kTrailerBytes - 1] ^= 1;
  std::string outdated = leaf;
  CHECK_FALSE(restore_redundant_bytes(outdated, crc32c(flipped)));
  CHECK(restore_redundant_bytes(flipped, crc32c(leaf)));
}

TEST_CASE("checksums: a commit does not copy a corrupt record") {
  for (const bool after_put : {false, true}) {
    ChecksummedFile file;
    auto db = open_db(file.disk, "/db");
    Tx tx = must(db->begin_write());
    Bucket tree = bucket_of(tx, "tree");
    const std::size_t value = file.image.find(key_of(0) + "vvvv") + 10;
    if (!after_put) file.flip(value);
    const Result<> put = tree.put(key_of(1), "new");
    REQUIRE(put.has_value() == after_put);
    file.flip(value);
    if (after_put) CHECK(tx.commit().error().code == Code::kCorruption);
    tx.rollback();
    CHECK(is_covered(must(verify_file(file.disk, "/db")), "tree", key_of(0)));
  }
}

TEST_CASE("checksums: defragmentation leaves a corrupt page corrupt") {
  ChecksummedFile file;
  auto db = open_db(file.disk, "/db");
  file.flip(file.image.find(key_of(70) + "vvvv") + 10);
  for (int step = 0; step < 20; ++step) static_cast<void>(db->defragment(100, step == 0));
  CHECK(is_covered(must(verify_file(file.disk, "/db")), "tree", key_of(70)));
}

TEST_CASE("checksums: an inline bucket that is already open notices corruption") {
  ChecksummedFile file;
  const auto db = open_db(file.disk, "/db");
  Tx tx = must(db->begin_read());
  const Bucket bucket = bucket_of(tx, "inline");
  const ByteView value = *must(bucket.get(key_of(1)));
  file.flip(static_cast<std::uint64_t>(value.data() - view_of(tx).base));
  CHECK(bucket.get(key_of(1)).error().code == Code::kCorruption);
}

TEST_CASE("checksums: adoption does not accept a page whose trailer is wrong") {
  ChecksummedFile file;
  for (const std::size_t meta : {std::size_t{0}, file.kPage})
    file.write(meta + kMetaBytes + 8, std::string(24, '\0'));
  auto db = open_db(file.disk, "/db", {.page_checksums = true});
  file.flip(file.image.find(key_of(70) + "vvvv") + 10);
  CHECK(must(db->begin_write()).commit().error().code == Code::kCorruption);
  file.write(2 * file.kPage, file.image.substr(2 * file.kPage));
  must(must(db->begin_write()).commit());
  CHECK(meta_of(must(db->begin_read())).root_checksum);
  check_sound(*db);
}

TEST_CASE("checksums: verification in steps visits every page and reports each range once") {
  ChecksummedFile file;
  const auto db = open_db(file.disk, "/db");
  for (const int key : {0, 70, 149}) file.flip(file.image.find(key_of(key) + "vvvv") + 10);
  file.flip(file.image.find("llll") + 2000);
  std::vector<Corruption> found;
  int steps = 0;
  for (VerifyPosition position; !position.done; ++steps) {
    for (const Corruption& range : verify_some(must(db->begin_read()), position, 1).corrupt)
      found.push_back(range);
  }
  CHECK(steps > 30);
  CHECK(found.size() == 4);
  CHECK(found == must(verify_file(file.disk, "/db")));
}

TEST_CASE("checksums: the keys lost with the end of a truncated file are located") {
  ChecksummedFile file;
  must(must(file.disk.open("/db", {.write = true}))
           ->truncate(file.image.find(key_of(149) + "vvvv")));
  CHECK(is_covered(must(verify_file(file.disk, "/db")), "tree", key_of(149)));
  CHECK_FALSE(find_sound_root(file.disk, "/db"));
}

TEST_CASE("checksums: an image is verified in pieces of any size") {
  ChecksummedFile file;
  const auto db = open_db(file.disk, "/db");
  const Tx tx = must(db->begin_read());
  const auto accepts = [&](ByteView image, std::size_t piece) {
    ImageVerifier verifier(tx);
    for (std::size_t at = 0; at < image.size(); at += piece) {
      if (!verifier.check(at, image.substr(at, piece))) return false;
    }
    return true;
  };
  std::string corrupt = file.image;
  corrupt[corrupt.find("llll") + 2000] ^= 1;
  for (const std::size_t piece : {1U, 7U, 16U, 1040U, 100'000U}) {
    CHECK(accepts(file.image, piece));
    CHECK_FALSE(accepts(corrupt, piece));
  }
}

TEST_CASE("checksums: a corrupt freelist is rebuilt instead of being trusted") {
  ChecksummedFile file;
  const std::uint64_t freelist =
      meta_of(must(open_db(file.disk, "/db", {.no_freelist_sync = false})->begin_read())).freelist;
  std::string live_page(8, '\0');
  store_le(live_page.data(), std::uint64_t{file.image.find(key_of(70) + "vvvv") / file.kPage});
  file.write(freelist * file.kPage + kHeaderBytes, live_page);
  const auto db = open_db(file.disk, "/db", {.no_freelist_sync = false});
  fill(*db, "more", 0, 500, std::string(80, 'm'));
  check_sound(*db);
}

TEST_CASE("checksums: a built file has them at every fill factor") {
  for (const double fill : {0.1, 0.9, 1.0}) {
    truss::testing::SimFileSystem disk;
    const auto file = must(disk.open("/db", {.write = true, .create = true}));
    Builder builder(*file, "/db",
                    {.page_size = 1024, .fill = fill, .store_freelist = true, .copy = true});
    must(builder.begin_bucket("b", 0));
    for (int i = 0; i < 1100; ++i)
      must(builder.put(key_of(i), std::string(static_cast<std::size_t>(i), 'v')));
    must(builder.end_bucket());
    CHECK(must(builder.finish()).root_checksum);
    check_sound(*open_db(disk, "/db"));
  }
}

}  // namespace
}  // namespace truss::bolt::testing
