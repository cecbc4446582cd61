#include "truss/bolt/sound_root.h"

#include "support.h"
#include "truss/bolt/open_hints.h"
#include "truss/common/testing/sim_file_system.h"

using namespace truss;
using namespace truss::bolt;
using namespace truss::bolt::testing;

namespace {

constexpr std::uint64_t kPageBytes = 4096;

/// The file before and after one more commit, which changed a few of its many leaves.
struct LastCommit {
  std::string before, after;
  std::vector<std::uint64_t> pages;  ///< the pages that the commit wrote, except the meta page
};

std::string bytes_of(FileSystem& fs) { return must(read_file(fs, "/db")); }

void write_file(FileSystem& fs, const std::string& bytes) {
  const auto file = must(fs.open("/db", {.write = true, .create = true, .truncate = true}));
  must(file->pwrite(bytes, 0));
}

LastCommit last_commit(bool checksums) {
  truss::testing::SimFileSystem fs;
  Options options;
  options.page_checksums = checksums;
  LastCommit out;
  {
    const auto db = open_db(fs, "/db", options);
    for (int round = 0; round < 6; ++round) fill(*db, "key", 0, 3000, std::to_string(round));
    out.before = bytes_of(fs);
    Tx tx = must(db->begin_write());
    for (int i = 0; i < 3000; i += 500) must(bucket_of(tx, "key").put(key_of(i), "changed"));
    must(tx.commit());
    out.after = bytes_of(fs);
  }
  out.before.resize(out.after.size());
  for (std::uint64_t id = 2; id < out.after.size() / kPageBytes; ++id) {
    if (out.before.compare(id * kPageBytes, kPageBytes, out.after, id * kPageBytes, kPageBytes) !=
        0) {
      out.pages.push_back(id);
    }
  }
  return out;
}

std::string value_of(FileSystem& fs, int key) {
  const auto db = open_db(fs, "/db");
  check_sound(*db);
  Tx tx = must(db->begin_read());
  return get(bucket_of(tx, "key"), key_of(key));
}

/// Checks the recovery when some bytes of the last commit are replaced by `found`.
void lose(const LastCommit& last, std::uint64_t at, ByteView found) {
  truss::testing::SimFileSystem fs;
  std::string torn = last.after;
  torn.replace(at, found.size(), found);
  write_file(fs, torn);
  const SoundRoot root = must(find_sound_root(fs, "/db"));
  REQUIRE(root.older);
  CHECK(root.damage.find("bolt /db: ") == 0);
  must(go_back_to(root, fs, "/db", "/db.broken"));
  CHECK(value_of(fs, 500) == "5");
  const std::string aside = must(read_file(fs, "/db.broken"));
  CHECK(aside.compare(0, 2 * kPageBytes, torn, 0, 2 * kPageBytes) == 0);
  const std::uint64_t page = at / kPageBytes * kPageBytes;
  CHECK(aside.compare(page, kPageBytes, torn, page, kPageBytes) == 0);
  CHECK_FALSE(must(find_sound_root(fs, "/db")).older);
}

}  // namespace

TEST_CASE("bolt sound root: the previous commit is used if any part of the last one is lost") {
  const LastCommit last = last_commit(true);
  REQUIRE(last.pages.size() >= 8);
  for (const std::uint64_t page : last.pages) {
    CAPTURE(page);
    const std::uint64_t at = page * kPageBytes;
    lose(last, at, ByteView(last.before).substr(at, kPageBytes));  // the write never happened
    lose(last, at, std::string(kPageBytes, '\0'));
    const std::string sector = last.before.substr(at, 512);
    if (sector != last.after.substr(at, 512)) lose(last, at, sector);
  }
}

TEST_CASE(
    "bolt sound root: an intact file yields its newest root, and pages that save a second walk") {
  const LastCommit last = last_commit(true);
  truss::testing::SimFileSystem fs;
  write_file(fs, last.after);
  const SoundRoot root = must(find_sound_root(fs, "/db"));
  CHECK_FALSE(root.older);
  CHECK(root.damage.empty());
  const OpenHints hints{.reachable = root.pages.get(), .reachable_txid = root.meta.txid};
  check_sound(*must(open_with_hints(fs, "/db", {}, hints)));
  CHECK(value_of(fs, 500) == "changed");
}

TEST_CASE("bolt sound root: a meta page that was written over the other one loses no commit") {
  truss::testing::SimFileSystem fs;
  std::string before;
  {
    Options options;
    options.page_checksums = true;
    const auto db = open_db(fs, "/db", options);
    fill(*db, "key", 0, 3000, "old");
    fill(*db, "key", 0, 1, "earlier");
    before = bytes_of(fs);
    fill(*db, "key", 2999, 3000, "last");
  }
  std::string bytes = bytes_of(fs);
  const std::uint64_t meant =
      before.compare(0, kPageBytes, bytes, 0, kPageBytes) != 0 ? 0 : kPageBytes;
  bytes.replace(kPageBytes - meant, kPageBytes, bytes.substr(meant, kPageBytes));
  bytes.replace(meant, kPageBytes, before, meant, kPageBytes);
  write_file(fs, bytes);
  CHECK(must(find_sound_root(fs, "/db")).damage.empty());
  CHECK(value_of(fs, 0) == "earlier");
  CHECK(value_of(fs, 2999) == "last");
}

TEST_CASE("bolt sound root: without checksums, only structural corruption is found") {
  const LastCommit last = last_commit(false);
  for (const std::uint64_t page : last.pages) {
    lose(last, page * kPageBytes, std::string(kPageBytes, '\0'));
  }
}

TEST_CASE("bolt sound root: no root is found if both share a corrupt page") {
  const LastCommit last = last_commit(true);
  truss::testing::SimFileSystem fs;
  std::string torn = last.after;
  std::uint64_t shared = 0;
  {
    write_file(fs, torn);
    const auto pages = must(find_sound_root(fs, "/db")).pages;
    for (std::uint64_t id = 2; id < pages->limit(); ++id) {
      const bool same =
          torn.compare(id * kPageBytes, kPageBytes, last.before, id * kPageBytes, kPageBytes) == 0;
      if (pages->contains(id) && same) shared = id;
    }
  }
  REQUIRE(shared > 0);
  torn.replace(shared * kPageBytes, kPageBytes, std::string(kPageBytes, '\0'));
  write_file(fs, torn);
  const auto root = find_sound_root(fs, "/db");
  REQUIRE_FALSE(root);
  CHECK(root.error().code == Code::kCorruption);
}
