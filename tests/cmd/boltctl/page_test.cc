#include "damage.h"

// Single pages: check --from-page, page --all, page-item.
using namespace truss;
using namespace truss::bolttool;
using namespace truss::bolttool::testing;
using truss::testing::SimFileSystem;

namespace {

void put_image(FileSystem& fs, const std::string& bytes) {
  must(must(fs.open("/db", {.write = true, .create = true}))->pwrite(bytes, 0));
}

/// Leaf and branch pages that the tree reaches, the root among them.
std::vector<std::uint64_t> tree_pages(const Image& image) {
  const bolt::PageSet reached = must(bolt::reachable_pages(image.view(), image.meta()));
  std::vector<std::uint64_t> out;
  bolt::PageRef page;
  for (std::uint64_t id = 2; id < image.view().page_limit; ++id) {
    if (reached.contains(id) && image.view().load(id, page)) out.push_back(id);
  }
  return out;
}

int check_from(FileSystem& fs, std::uint64_t page) {
  return run(fs, {"check", "/db", "--from-page", std::to_string(page)}).code;
}

}  // namespace

TEST_CASE("boltctl check: from a page on, the faults of that part and no others") {
  const std::string bytes = small_image(true);
  const Truth truth(bytes);
  SimFileSystem fs;
  put_image(fs, bytes);
  const Image sound = must(Image::open(fs, "/db", {}));
  const std::vector<std::uint64_t> pages = tree_pages(sound);
  const std::uint64_t top = sound.meta().root;
  for (const std::uint64_t page : pages) CHECK(check_from(fs, page) == 0);

  bolt::KeyValue data;  // its root is a branch: destroys the first leaf below it
  bolt::PageRef root;
  REQUIRE((sound.view().load(top, root) && root.pair(0, data) && data.key == "data"));
  const auto below = truth.leaves_below(load_le<std::uint64_t>(data.value.data()));
  REQUIRE(below.size() > 1);
  const std::uint64_t victim = *below.begin();
  std::string damaged = bytes;
  damaged[victim * 1024 + 8] = 77;  // no type of page
  SimFileSystem other;
  put_image(other, damaged);
  for (const std::uint64_t page : pages) {
    CAPTURE(page);
    const bool hit = page == top || truth.leaves_below(page).contains(victim);
    CHECK(check_from(other, page) == (hit ? tool::kFoundWrong : tool::kFine));
  }
}

TEST_CASE("boltctl check: from a page that can't be one") {
  SimFileSystem fs;
  put_image(fs, small_image(true));
  for (const std::uint64_t page : {0, 1, 9999}) CHECK(check_from(fs, page) == tool::kUsage);
}

TEST_CASE("boltctl page: --all shows every page that pages lists, but for overflow pages") {
  SimFileSystem fs;
  put_image(fs, small_image(true));
  const std::string listed = run(fs, {"pages", "/db", "-o", "json"}).out;
  const std::string overflow = run(fs, {"pages", "/db", "-o", "json", "--type", "overflow"}).out;
  const Ran shown = run(fs, {"page", "/db", "--all", "-o", "json"});
  CHECK(shown.code == tool::kFine);
  CHECK(std::ranges::count(overflow, '\n') > 0);
  CHECK(std::ranges::count(shown.out, '\n') ==
        std::ranges::count(listed, '\n') - std::ranges::count(overflow, '\n'));
  CHECK(run(fs, {"page", "/db"}).code == tool::kUsage);
  CHECK(run(fs, {"page", "/db", "3", "--all"}).code == tool::kUsage);
}

TEST_CASE("boltctl page-item: the bytes of every element of every leaf") {
  SimFileSystem fs;
  put_image(fs, small_image(true));
  const Image image = must(Image::open(fs, "/db", {}));
  const auto raw = [&](std::uint64_t id, std::uint32_t item, const char* part) {
    return run(fs, {"page-item", "/db", std::to_string(id), std::to_string(item), part, "--raw"});
  };
  for (const std::uint64_t id : tree_pages(image)) {
    CAPTURE(id);
    bolt::PageRef page;
    REQUIRE(image.view().load(id, page));
    for (std::uint32_t i = 0; i < page.count && page.leaf; ++i) {
      bolt::KeyValue kv;
      REQUIRE(page.pair(i, kv));
      CHECK(raw(id, i, "--key-only").out == kv.key);
      CHECK(raw(id, i, "--value-only").out == kv.value);
    }
    CHECK(raw(id, page.count, "--key-only").code == tool::kUsage);
  }
}
