#include "truss/mvcc/received_index.h"

#include "fixture.h"
#include "index/received_index_impl.h"
#include "truss/bolt/walk.h"
#include "truss/common/coding.h"
#include "truss/common/random.h"
#include "truss/mvcc/lease_attachment.h"
#include "truss/test_support/soak.h"

/// A database whose index is built while it comes in.
using namespace truss;
using namespace truss::mvcc;

namespace {

constexpr std::size_t kPage = 4096;

/// A history with old pages in its file: overwritten, deleted, compacted, in small and large
/// values.
void live(Fixture& leader, SeededRandom& random) {
  for (int i = 0; i < 1500; ++i) {
    const std::string key = "k" + std::to_string(random.below(400));
    if (random.below(8) == 0) {
      leader.del(key);
    } else {
      leader.put(key, std::string(random.below(i % 50 == 0 ? 30'000 : 900), 'v'));
    }
    if (i % 100 == 0) leader.backend->force_commit();
    if (i == 700 || i == 1300) leader.compact(leader.store->current_revision() - 50);
  }
  leader.backend->force_commit();
}

struct Image {
  explicit Image(Fixture& leader) : bytes(read_file(leader.disk, "/data/db").value()) {}
  void store(Fixture& member) const {
    const auto file = member.disk.open("/data/received", {.write = true, .create = true}).value();
    REQUIRE(file->pwrite(bytes, 0));
    REQUIRE(file->sync());
    REQUIRE(member.disk.sync_dir("/data"));
  }
  std::string bytes;
};

std::vector<ReceivedIndex::Range> show(ReceivedIndex& noted, ByteView bytes, std::size_t piece) {
  std::vector<ReceivedIndex::Range> out;
  for (std::size_t at = 0; at < bytes.size(); at += piece) {
    const auto ranges = noted.take(at, bytes.substr(at, piece));
    out.insert(out.end(), ranges.begin(), ranges.end());
  }
  return out;
}

void install(Fixture& member, std::shared_ptr<ReceivedIndex> noted) {
  bool installed = false;
  member.store->install(
      "/data/received", [&] { installed = true; }, std::move(noted));
  REQUIRE(member.world.run_until([&] { return installed; }));
}

/// A lie in the head of a page, or in its elements, or a page in place of another.
void damage(std::string& bytes, SeededRandom& random) {
  const std::size_t pages = bytes.size() / kPage;
  const std::size_t page = (2 + random.below(pages - 2)) * kPage;
  switch (random.below(4)) {
    case 0:
      bytes[page + random.below(16)] = static_cast<char>(random.below(4));
      return;
    case 1:
      bytes[page + 16 + random.below(64)] = static_cast<char>(random.next());
      return;
    case 2:  // one more or less overflow page
      store_le<std::uint32_t>(&bytes[page + 12], static_cast<std::uint32_t>(random.below(3)));
      return;
    default:
      bytes.replace(page, kPage, bytes, (2 + random.below(pages - 2)) * kPage, kPage);
      store_le<std::uint64_t>(&bytes[page], page / kPage);
  }
}

std::vector<std::uint64_t> pages_of(const bolt::PageSet& set) {
  std::vector<std::uint64_t> out;
  for (std::uint64_t id = 0; id < set.limit(); ++id) {
    if (set.contains(id)) out.push_back(id);
  }
  return out;
}

void check_same(Fixture& member, Fixture& leader) {
  CHECK(member.store->index_size() == leader.store->index_size());
  CHECK(member.store->live_keys() == leader.store->live_keys());
  const RangeRequest all{.key = kAll, .range_end = kAll};
  CHECK(member.pairs(all) == leader.pairs(all));
  RangeRequest old = all;
  old.revision = leader.store->current_revision() - 20;
  CHECK(member.pairs(old) == leader.pairs(old));
  CHECK(member.backend->in_use_bytes() == leader.backend->in_use_bytes());
  CHECK(member.store->hash_kv(0)->hash == leader.store->hash_kv(0)->hash);
  CHECK(member.put("k1", "after") == leader.put("k1", "after"));
  CHECK(member.get({.key = "k1"}).kvs.front()->version ==
        leader.get({.key = "k1"}).kvs.front()->version);
}

}  // namespace

TEST_CASE("adding checksums to a received database does not confuse the index of its old pages") {
  SeededRandom random(5);
  Fixture leader, member;
  live(leader, random);
  Image image(leader);
  // etcd writes nothing after the meta record.
  for (const std::size_t meta : {std::size_t{0}, kPage})
    image.bytes.replace(meta + bolt::kMetaBytes, 32, 32, '\0');
  image.store(member);
  const auto noted = std::make_shared<ReceivedIndex>();
  show(*noted, image.bytes, 1 << 20);
  install(member, noted);
  const RangeRequest all{.key = kAll, .range_end = kAll};
  CHECK(member.pairs(all) == leader.pairs(all));
  CHECK(bolt::meta_of(member.backend->committed()->tx()).root_checksum);
}

TEST_CASE("an index begun while the database came in is that of the whole database") {
  SeededRandom random(5);
  Fixture leader;
  live(leader, random);
  const Image image(leader);
  for (const std::size_t piece : {kPage, 16 * kPage, std::size_t{1} << 20, std::size_t{10'000}}) {
    CAPTURE(piece);
    Fixture original;  // what the leader's file holds
    image.store(original);
    install(original, nullptr);
    Fixture member;
    image.store(member);
    auto noted = std::make_shared<ReceivedIndex>();
    show(*noted, image.bytes, piece);
    if (piece % kPage == 0) CHECK(noted->size() > 300);
    install(member, noted);
    check_same(member, original);
  }
}

TEST_CASE("nothing is read of a page that was noted") {
  SeededRandom random(6);
  Fixture leader;
  live(leader, random);
  Image image(leader);
  auto noted = std::make_shared<ReceivedIndex>();
  const auto ranges = show(*noted, image.bytes, 64 * kPage);
  std::string rest(image.bytes.size(), '\0');
  const auto copy = [&](std::uint64_t offset, std::uint64_t length) {
    rest.replace(offset, length, image.bytes, offset, length);
  };
  std::uint64_t kept = 0;
  for (const auto& range : ranges) {
    copy(range.offset, range.length);
    kept += range.length;
  }
  CHECK(kept < image.bytes.size() / 2);
  Fixture original;
  image.store(original);
  install(original, nullptr);
  image.bytes = rest;
  Fixture member;
  image.store(member);
  install(member, noted);
  CHECK(member.store->index_size() == leader.store->index_size());
  CHECK(member.store->live_keys() == leader.store->live_keys());
  CHECK(member.store->current_revision() == leader.store->current_revision());
  CHECK(member.backend->in_use_bytes() == original.backend->in_use_bytes());
}

TEST_CASE("an index whose notes are full, or that sees no database, leaves the rest to be read") {
  SeededRandom random(7);
  Fixture leader;
  live(leader, random);
  const Image image(leader);
  Fixture original;
  image.store(original);
  install(original, nullptr);
  Fixture member;
  image.store(member);
  auto noted = std::make_shared<ReceivedIndex>(10'000);
  show(*noted, image.bytes, 16 * kPage);
  CHECK(noted->size() > 0);
  CHECK(noted->size() < 300);
  install(member, noted);
  check_same(member, original);

  ReceivedIndex blind;
  const auto ranges = blind.take(0, std::string(50'000, 'x'));
  REQUIRE(ranges.size() == 1);
  CHECK(ranges.front().length == 50'000);
  CHECK(blind.size() == 0);
}

TEST_CASE(
    "the search for free pages finds the same with the leaves that were seen coming in, or fails") {
  SeededRandom random(9);
  Fixture leader;
  live(leader, random);
  const Image image(leader);
  int sound = 0;
  const auto rounds = static_cast<int>(truss::test_support::usual_share(150));
  for (int round = 0; round < rounds; ++round) {
    Image damaged = image;
    for (int i = 0; i < round % 5; ++i) damage(damaged.bytes, random);
    ReceivedIndex noted;
    show(noted, damaged.bytes, 16 * kPage);
    Fixture member;
    damaged.store(member);
    const auto db = bolt::DB::open(member.disk, "/data/received", {.read_only = true}, nullptr);
    REQUIRE(db);
    const auto tx = db.value()->begin_read();
    REQUIRE(tx);
    // Known leaves are not read again, so only the structure can be compared, not the checksums.
    constexpr auto kStructure = bolt::Verify::kNothing;
    const auto read =
        bolt::reachable_pages(bolt::view_of(*tx), bolt::meta_of(*tx), 1, nullptr, kStructure);
    for (const unsigned threads : {1U, 3U}) {
      const auto told = bolt::reachable_pages(bolt::view_of(*tx), bolt::meta_of(*tx), threads,
                                              &noted.impl(), kStructure);
      REQUIRE(told.has_value() == read.has_value());
      if (read) CHECK(pages_of(*told) == pages_of(*read));
    }
    if (read) ++sound;
  }
  CHECK(sound > rounds / 5);
  CHECK(sound < rounds);
}

TEST_CASE("pages that lie are not noted, and do no harm") {
  SeededRandom random(8);
  Fixture leader;
  live(leader, random);
  const Image image(leader);
  for (int round = 0; round < 200; ++round) {
    std::string bytes = image.bytes;
    for (int i = 0; i < 200; ++i) {
      bytes[2 * kPage + random.below(bytes.size() - 2 * kPage)] = static_cast<char>(random.next());
    }
    ReceivedIndex noted;
    show(noted, bytes, 16 * kPage);
  }
}

TEST_CASE("the old index is freed first only if memory runs short") {
  Fixture leader;
  Fixture member;
  for (int i = 0; i < 6000; ++i) leader.put("k" + std::to_string(i % 5000), "v");
  leader.backend->force_commit();
  member.put("old", "v");
  const Image image(leader);
  image.store(member);
  bool has_room = true;
  const auto noted = std::make_shared<ReceivedIndex>(ReceivedIndex::kMostBytes,
                                                     [&](std::uint64_t) { return has_room; });
  SUBCASE("enough room") { show(*noted, image.bytes, 1 << 20); }
  SUBCASE("short during the transfer") {
    has_room = false;
    show(*noted, image.bytes, 1 << 20);
    CHECK(noted->size() == 0);
  }
  SUBCASE("short after the transfer") {
    show(*noted, image.bytes, 1 << 20);
    has_room = false;
  }
  install(member, noted);
  CHECK(member.logger.contains("freeing the key index") == !has_room);
  const auto read = [] { return Result<>(); };
  CHECK_FALSE(with_lease_keys(*member.store, read));
  member.store->set_lease_links(nullptr);
  CHECK(with_lease_keys(*member.store, read));
  CHECK(member.get({.key = "old"}).kvs.empty());
  check_same(member, leader);
}
