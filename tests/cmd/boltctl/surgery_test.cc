#include <rapidjson/document.h>

#include "../../libs/bolt/exercise.h"
#include "damage.h"
#include "truss/test_support/artefacts.h"

// surgery, freelist, top, bench and plot.
using namespace truss;
using namespace truss::bolttool;
using namespace truss::bolttool::testing;
using truss::testing::SimFileSystem;

namespace {

void put_file(FileSystem& fs, const std::string& path, const std::string& bytes) {
  must(must(fs.open(path, {.write = true, .create = true}))->pwrite(bytes, 0));
}

/// A leaf of bucket `data`, and how many elements it has.
std::pair<std::uint64_t, std::uint32_t> some_leaf(FileSystem& fs, const std::string& path) {
  const Image image = must(Image::open(fs, path, {}));
  for (std::uint64_t id = 2; id < image.view().page_limit; ++id) {
    bolt::PageRef page;
    bolt::KeyValue kv;
    if (image.view().load(id, page) && page.leaf && page.count > 4 && page.pair(0, kv) &&
        !kv.is_bucket) {
      return {id, page.count};
    }
  }
  FAIL("no leaf");
  return {};
}

/// Height of each point above the picture's lower edge, by curve.
std::vector<std::vector<double>> curves_of(const std::string& svg) {
  const std::string begin = "points=\"";
  std::vector<std::vector<double>> out;
  for (std::size_t at = 0; (at = svg.find(begin, at)) != std::string::npos;) {
    at += begin.size();
    std::istringstream points(svg.substr(at, svg.find('"', at) - at));
    out.emplace_back();
    char comma = 0;
    for (double x = 0, y = 0; points >> x >> comma >> y;) out.back().push_back(-y);
  }
  return out;
}

auto fields_of(const MetaPage& page) {
  const bolt::Meta& m = page.meta.value();
  return std::tuple(m.page_size, m.root, m.sequence, m.freelist, m.high_water, m.txid);
}

}  // namespace

TEST_CASE("boltctl surgery: elements taken out of a page are gone, all else is there") {
  SimFileSystem fs;
  put_file(fs, "/db", small_image(true));
  const Pairs before = pairs_in(fs, "/db");
  int cut_leaves = 0;
  const Image image = must(Image::open(fs, "/db", {}));
  for (std::uint64_t id = 2; id < image.view().page_limit; ++id) {
    const Ran ran = run(fs, {"surgery", "clear-elements", "/db", "--page", std::to_string(id),
                             "--first", "1", "--last", "3", "--to", "/cut", "--force"});
    if (ran.code > tool::kFoundWrong) continue;
    CHECK(run(fs, {"check", "/cut"}).code == ran.code);
    if (ran.code != 0) continue;  // a branch: its children are lost
    const Pairs after = pairs_in(fs, "/cut");
    for (const auto& [key, value] : after) CHECK(before.at(key) == value);
    if (after.size() + 2 == before.size()) ++cut_leaves;
  }
  CHECK(cut_leaves > 0);
  CHECK(run(fs, {"surgery", "clear-elements", "/db", "--page", "900", "--first", "0", "--last", "1",
                 "--to", "/no"})
            .code == tool::kUsage);
}

TEST_CASE(
    "boltctl surgery: a leaf emptied loses its own pairs alone, and the file takes new ones") {
  SimFileSystem fs;
  const std::string image = small_image(true);
  put_file(fs, "/db", image);
  const Truth truth(image);
  const auto [leaf, count] = some_leaf(fs, "/db");
  REQUIRE(run(fs, {"surgery", "clear-page", "/db", "--page", std::to_string(leaf), "--to", "/cut"})
              .code == 0);
  CHECK(run(fs, {"check", "/cut"}).out == "OK\n");
  const Pairs after = pairs_in(fs, "/cut");
  CHECK(after.size() + count == truth.pairs().size());
  CHECK(truth.missing(after, leaf) == "");
  CHECK(bolt::testing::exercise(must(read_file(fs, "/cut")), 1) == "");
}

TEST_CASE("boltctl surgery: no page but a leaf can be emptied") {
  SimFileSystem fs;
  put_file(fs, "/db", small_image(true));
  const Image image = must(Image::open(fs, "/db", {}));
  int branches = 0;
  for (std::uint64_t id = 0; id < image.file_pages() + 2; ++id) {
    bolt::PageRef page;
    const bool leaf = image.view().load(id, page) && page.leaf;
    branches += page.data != nullptr && !leaf ? 1 : 0;
    const Ran ran = run(fs, {"surgery", "clear-page", "/db", "--page", std::to_string(id), "--to",
                             "/cut", "--force"});
    CHECK_MESSAGE(ran.code == (leaf ? tool::kFine : tool::kUsage), "page " << id << ran.err);
  }
  CHECK(branches > 0);
}

TEST_CASE("boltctl surgery: the state before the last transaction") {
  SimFileSystem fs;
  {
    auto db = bolt::testing::open_db(fs, "/db");
    bolt::testing::fill(*db, "b", 0, 10, "old");
    bolt::testing::fill(*db, "b", 0, 10, "new");
  }
  REQUIRE(run(fs, {"surgery", "revert-meta", "/db", "--to", "/before"}).code == 0);
  CHECK(pairs_in(fs, "/before").at("b#000003") == "old");
  CHECK(pairs_in(fs, "/db").at("b#000003") == "new");
}

TEST_CASE("boltctl surgery: fields of a meta page are set, its others and the other page stay") {
  SimFileSystem fs;
  put_file(fs, "/db", small_image(true));
  const Image image = must(Image::open(fs, "/db", {}));
  for (const std::size_t slot : {0, 1}) {
    CAPTURE(slot);
    const Ran ran = run(fs, {"surgery", "update-meta", "/db", "--meta", std::to_string(slot),
                             "--root", "5", "--freelist-page", "6", "--high-water", "7", "--txid",
                             "99", "--to", "/cut", "--force"});
    REQUIRE_MESSAGE(ran.code == tool::kFoundWrong, ran.err);  // These fields name no valid tree.
    const Image cut = must(Image::open(fs, "/cut", {}));
    CHECK(cut.slot() == static_cast<int>(slot));
    bolt::Meta want = *image.metas()[slot].meta;
    want.root = 5;
    want.freelist = 6;
    want.high_water = 7;
    want.txid = 99;
    CHECK(fields_of(cut.metas()[slot]) == fields_of({want, {}}));
    CHECK(fields_of(cut.metas()[1 - slot]) == fields_of(image.metas()[1 - slot]));
  }
  const Ran none = run(fs, {"surgery", "update-meta", "/db", "--meta", "2", "--to", "/no"});
  CHECK(none.code == tool::kUsage);
  CHECK(!exists(fs, "/no"));
}

TEST_CASE("boltctl surgery: a damaged meta page is made anew from the sound one") {
  SimFileSystem fs;
  std::string bytes = small_image(true);
  put_file(fs, "/db", bytes);
  const int newest = must(Image::open(fs, "/db", {})).slot();
  bytes[static_cast<std::size_t>(1 - newest) * 1024 + 20] ^= 1;
  put_file(fs, "/broken", bytes);
  CHECK(run(fs, {"check", "/broken"}).code == tool::kFoundWrong);
  REQUIRE(run(fs, {"surgery", "update-meta", "/broken", "--meta", std::to_string(1 - newest),
                   "--to", "/mended"})
              .code == 0);
  CHECK(run(fs, {"check", "/mended"}).out == "OK\n");
  CHECK(pairs_in(fs, "/mended") == pairs_in(fs, "/db"));
}

TEST_CASE("boltctl surgery: a page copied over a destroyed one") {
  SimFileSystem fs;
  std::string image = small_image(true);
  put_file(fs, "/sound", image);
  const auto [leaf, count] = some_leaf(fs, "/sound");
  const Pairs want = pairs_in(fs, "/sound");
  put_file(fs, "/db", image + std::string(1024, '\0'));
  const std::string spare = std::to_string(image.size() / 1024);
  REQUIRE(run(fs, {"surgery", "copy-page", "/db", "--page", std::to_string(leaf), "--onto", spare,
                   "--to", "/copy"})
              .code == 0);
  std::string copy = must(read_file(fs, "/copy"));
  copy.replace(leaf * 1024, 1024, std::string(1024, 'x'));
  put_file(fs, "/broken", copy);
  CHECK(run(fs, {"check", "/broken"}).code == 1);
  REQUIRE(run(fs, {"surgery", "copy-page", "/broken", "--page", spare, "--onto",
                   std::to_string(leaf), "--to", "/mended"})
              .code == 0);
  CHECK(run(fs, {"check", "/mended"}).code == 0);
  CHECK(pairs_in(fs, "/mended") == want);
}

TEST_CASE("boltctl surgery, freelist: abandoned, rebuilt, converted") {
  SimFileSystem fs;
  put_file(fs, "/db", small_image(false));
  const Pairs want = pairs_in(fs, "/db");
  const auto stored = [&](const std::string& path) {
    return must(Image::open(fs, path, {})).meta().freelist != bolt::kNoFreelist;
  };
  REQUIRE(stored("/db"));
  REQUIRE(run(fs, {"surgery", "abandon-freelist", "/db", "--to", "/none"}).code == 0);
  REQUIRE(run(fs, {"surgery", "rebuild-freelist", "/none", "--to", "/again"}).code == 0);
  REQUIRE(run(fs, {"freelist", "convert", "/again", "--form", "unsynced", "--to", "/un"}).code ==
          0);
  REQUIRE(run(fs, {"freelist", "convert", "/un", "--form", "synced", "--in-place"}).code == 0);
  CHECK(!stored("/none"));
  CHECK(stored("/again"));
  CHECK(stored("/un"));
  CHECK(!stored("/un.original"));
  for (const char* path : {"/none", "/again", "/un", "/un.original"}) {
    CHECK(run(fs, {"check", path}).code == 0);
    CHECK(pairs_in(fs, path) == want);
    CHECK(run(fs, {"freelist", "show", path}).code == 0);
  }
}

TEST_CASE("boltctl top: rows add up to the size of the file") {
  PosixFileSystem fs;
  for (const char* name : {"fragmented.db.xz", "freelist-synced.db", "snapshot.db"}) {
    const std::string packed(name);
    const std::string file = packed.ends_with(".xz") ? test_support::unpacked(packed)
                                                     : test_support::artefact_dir() + "/" + packed;
    for (const char* by : {"prefix", "bucket", "age", "versions"}) {
      CAPTURE(name);
      CAPTURE(by);
      const Ran ran = run(fs, {"top", file, "--by", by, "-o", "json"});
      REQUIRE(ran.code == 0);
      rapidjson::Document top;
      top.Parse(ran.out.c_str());
      REQUIRE(!top.HasParseError());
      std::uint64_t sum = 0;
      for (const auto& row : top["rows"].GetArray()) sum += row["bytes"].GetUint64();
      CHECK(sum == top["fileBytes"].GetUint64());
    }
  }
}

TEST_CASE("boltctl plot and bench: pictures and tables on a small run") {
  SimFileSystem fs;
  put_file(fs, "/db", small_image(true));
  REQUIRE(run(fs, {"plot", "/db", "--to", "/map.svg"}).code == 0);
  CHECK(must(read_file(fs, "/map.svg")).ends_with("</svg>\n"));
  CHECK(must(read_file(fs, "/map.svg")).find("height=\"100") != std::string::npos);  // its only row
  CHECK(run(fs, {"plot", "/db", "--to", "/map.svg"}).code == tool::kRefused);
  const Ran bench = run(fs, {"bench", "/", "--commits", "40", "--keys", "200", "--hold", "10",
                             "--windows", "4", "--svg", "/run.svg", "-o", "json"});
  REQUIRE_MESSAGE(bench.code == 0, bench.err);
  rapidjson::Document rows;
  rows.Parse(bench.out.c_str());
  CHECK(rows.GetArray().Size() == 8);
  CHECK(exists(fs, "/run.on.svg"));
  CHECK(!exists(fs, "/boltctl-bench.db"));
  const Ran map =
      run(fs, {"bench", "/", "--map-populate=both", "--keys", "500", "--random-reads", "20"});
  CHECK_MESSAGE(map.code == 0, map.err);
  for (const char* mode : {"seq", "rnd"}) {
    const Ran plain = run(fs, {"bench", "/", "--write-mode", mode, "--read-mode", mode, "--keys",
                               "300", "--batch", "70", "-o", "json"});
    CHECK_MESSAGE(plain.code == 0, plain.err);
    CHECK(plain.out.find("\"keys\":300") != std::string::npos);
  }
}

TEST_CASE("boltctl plot: how a file grows that somebody holds and writes") {
  SimFileSystem fs;
  auto db = bolt::testing::open_db(fs, "/db");
  bolt::testing::fill(*db, "b", 0, 100, "first");
  int written = 0;
  const auto write = [&](Duration pause) {
    CHECK(pause >= std::chrono::seconds(1));
    ++written;
    bolt::testing::fill(*db, "b", 0, 1000 * written, std::string(100, 'v'));
  };
  const Ran ran = run(fs, {"plot", "/db", "--duration", "5", "--to", "/growth.svg"}, write);
  REQUIRE_MESSAGE(ran.code == 0, ran.err);
  CHECK(written == 5);
  const auto curves = curves_of(must(read_file(fs, "/growth.svg")));
  REQUIRE(curves.size() == 3);
  for (const auto& heights : curves) {
    CHECK(heights.size() == 6);
    CHECK(heights.back() > heights.front());
  }
}
