// Tests with bolt files from programs other than etcd: buckets with similar keys, names with
// arbitrary bytes, and writers that keep committing while the file is read.
#include "../../libs/cli/shared_export.h"
#include "damage.h"
#include "truss/bolt/builder.h"
#include "truss/bolttool/census.h"
#include "truss/bolttool/surgery.h"
#include "truss/test_support/soak.h"

using namespace truss;
using namespace truss::bolttool;
using namespace truss::bolttool::testing;

namespace {

using Words = std::vector<std::string>;
using truss::testing::SimFileSystem;

bool mentions(const Ran& ran, const std::string& part) {
  return (ran.out + ran.err).find(part) != std::string::npos;
}

void store_file(FileSystem& fs, const std::string& path, const std::string& bytes) {
  must(must(fs.open(path, {.write = true, .create = true, .truncate = true}))->pwrite(bytes, 0));
}

/// Builds accounts `a` to `d`, each with a log bucket that has the same keys. Each value starts
/// with the name of its account.
struct Accounts {
  Accounts(std::uint64_t seed, bool unsynced)
      : random(seed),
        db(bolt::testing::open_db(fs, "/db",
                                  {.no_freelist_sync = unsynced,
                                   .page_size = 1024,
                                   .no_sync = true,
                                   .no_grow_sync = true})) {
    for (const char* account : {"a", "b", "c", "d"}) write(account, 0, 24);
    for (int i = 0; i < 10; ++i) commit();
  }
  void write(const std::string& account, std::uint64_t first, std::uint64_t count,
             bool put = true) {
    bolt::Tx tx = must(db->begin_write());
    bolt::Bucket log =
        must(must(tx.create_bucket_if_absent(account)).create_bucket_if_absent("log"));
    for (std::uint64_t i = first; i < first + count; ++i) {
      const std::string key = std::to_string(1000 + i);
      must(put ? log.put(key,
                         account + std::string(80, '.') + std::to_string(1000 + tx.id().value()))
               : log.remove(key));
    }
    must(tx.commit());
  }
  void commit() {
    const std::string account(1, static_cast<char>('a' + random.below(4)));
    const std::uint64_t first = random.below(24), count = 1 + random.below(12);
    write(account, first, count, random.below(4) != 0);
  }
  Pairs state() {
    bolt::Tx tx = must(db->begin_read());
    Pairs out;
    for (const char* account : {"a", "b", "c", "d"})
      add_pairs(account, *must(tx.bucket(account)), out);
    return out;
  }

  SimFileSystem fs;
  SeededRandom random;
  std::unique_ptr<bolt::DB> db;
};

Pairs salvaged_from(const std::string& image) {
  SimFileSystem fs;
  store_file(fs, "/db", image);
  return run(fs, {"salvage", "/db", "--to", "/out"}).code <= 1 ? pairs_in(fs, "/out") : Pairs();
}

/// Returns the first pair that is neither in its own account's log nor in lost+found, or "" if
/// there is none.
std::string misplaced(const Pairs& pairs) {
  for (const auto& [name, value] : pairs)
    if (!name.starts_with("lost+found") && !name.starts_with(value.substr(0, 1) + "/log#"))
      return name + " = " + value;
  return {};
}

std::string without_page(std::string image, std::uint64_t page) {
  return image.replace(page * 1024, 1024, 1024, '\0');
}

std::uint64_t root_of(const Image& image, const std::vector<ByteView>& path) {
  const Census census = take_census(image);
  const auto found = std::ranges::find(census.buckets, path, &BucketUse::path);
  REQUIRE(found != census.buckets.end());
  return found->root;
}

}  // namespace

TEST_CASE("salvage never puts a pair into the wrong bucket, whichever page or file tail is lost") {
  for (std::uint64_t seed = 0; seed <= test_support::usual_share(6); ++seed) {
    Accounts accounts(seed, seed % 2 == 0);
    const std::string image = must(read_file(accounts.fs, "/db"));
    const Truth truth(image);
    for (std::uint64_t page = 2; page < image.size() / 1024; ++page) {
      INFO("seed ", seed, " page ", page);
      Pairs found = salvaged_from(without_page(image, page));
      CHECK(misplaced(found) == "");
      CHECK(truth.missing(found, page) == "");
      CHECK(misplaced(salvaged_from(image.substr(0, page * 1024))) == "");
    }
    CHECK(misplaced(salvaged_from(without_page(without_page(image, 0), 1))) == "");
  }
}

TEST_CASE("salvage does not guess the owner of a leaf that two buckets refer to") {
  Accounts accounts(1, true);
  for (const char* account : {"a", "b"}) accounts.write(account, 0, 24);
  const Image sound = must(Image::open(accounts.fs, "/db", {}));
  const auto first_child = [&](const char* account) {
    return root_of(sound, {account, "log"}) * 1024 + 24;
  };
  std::string image = must(read_file(accounts.fs, "/db"));
  image.replace(first_child("a"), 8, image.substr(first_child("b"), 8));
  CHECK(misplaced(salvaged_from(image)) == "");
}

TEST_CASE("salvage uses the freelist or the older state to prove which bucket owns a page") {
  Accounts accounts(1, false);
  accounts.write("a", 0, 400);
  const Pairs before = accounts.state();
  accounts.write("a", 0, 1);
  const Image sound = must(Image::open(accounts.fs, "/db", {}));
  const std::string image = must(read_file(accounts.fs, "/db"));
  bolt::PageRef root, branch;
  REQUIRE(sound.view().load(root_of(sound, {"a", "log"}), root));
  REQUIRE(sound.view().load(root.child(0), branch));
  REQUIRE(!branch.leaf);
  CHECK(salvaged_from(without_page(image, branch.id())) == accounts.state());
  CHECK(salvaged_from(without_page(image, branch.child(0))).at("a/log#1000") ==
        before.at("a/log#1000"));
}

TEST_CASE("salvage reports the lost+found buckets, and rename-bucket moves their pairs back") {
  SimFileSystem fs;
  const std::string image = small_image(true);
  store_file(fs, "/whole", image);
  store_file(fs, "/db",
             without_page(image, root_of(must(Image::open(fs, "/whole", {})), {"data"})));
  CHECK(mentions(run(fs, {"salvage", "/db", "--to", "/out"}),
                 "rename-bucket /out --bucket lost+found --as NAME"));
  CHECK(run(fs, {"surgery", "rename-bucket", "/out", "--bucket", "lost+found", "--as", "data",
                 "--in-place"})
            .code == 0);
  CHECK(pairs_in(fs, "/out") == pairs_in(fs, "/whole"));
}

TEST_CASE("salvage recovers the pairs of a single-transaction file whose root is lost") {
  SimFileSystem fs;
  bolt::testing::fill(*bolt::testing::open_db(fs, "/db", {.page_size = 1024, .no_grow_sync = true}),
                      "index", 0, 70, "a value");
  const std::uint64_t root = must(Image::open(fs, "/db", {})).meta().root;
  CHECK(salvaged_from(without_page(must(read_file(fs, "/db")), root)).size() == 70);
}

TEST_CASE("rename-bucket overwrites no value, and remove-bucket removes only one bucket") {
  Accounts accounts(2, true);
  const Pairs before = accounts.state();
  const Ran renamed = run(accounts.fs, {"surgery", "rename-bucket", "/db", "--bucket", "a",
                                        "--flatten", "--as", "b/log", "--to", "/out"});
  CHECK(renamed.code == tool::kFoundWrong);
  CHECK(mentions(renamed, "pairs not moved"));
  const Pairs after = pairs_in(accounts.fs, "/out");
  CHECK(after.size() == before.size());
  Pairs others = before;
  std::erase_if(others, [](const auto& pair) { return pair.first[0] == 'a'; });
  CHECK(std::ranges::includes(after, others));
  CHECK(run(accounts.fs, {"surgery", "remove-bucket", "/db", "--bucket", "a/log", "--to", "/less"})
            .code == 0);
  CHECK(pairs_in(accounts.fs, "/less") == others);
}

TEST_CASE(
    "with a concurrent writer, each command shows one consistent state or reports the write") {
  const std::vector<Words> commands = {{"salvage", "/db", "--to", "/out"},
                                       {"compact", "/db", "--to", "/out"},
                                       {"freelist", "convert", "/db", "--to", "/out"},
                                       {"surgery", "rebuild-freelist", "/db", "--to", "/out"},
                                       {"salvage", "/db", "--dry-run"},
                                       {"check", "/db"},
                                       {"stats", "/db"},
                                       {"pages", "/db"},
                                       {"top", "/db"},
                                       {"dump", "/db"},
                                       {"scan", "/db"},
                                       {"freelist", "show", "/db"}};
  int made = 0, refused = 0;
  for (std::uint64_t seed : test_support::rotated_seeds(3 + test_support::usual_share(9), 0)) {
    Accounts accounts(seed, seed % 2 == 0);
    tool_test::SharedExport nfs(accounts.fs);
    std::set<Pairs> states;
    nfs.meanwhile = [&] {
      if (accounts.random.below(12U << (seed % 3 * 2)) != 0) return;
      for (std::uint64_t n = 1 + accounts.random.below(4); n > 0; --n) accounts.commit();
      states.insert(accounts.state());
    };
    for (const Words& words : commands) {
      states = {accounts.state()};
      std::ostringstream said;
      tool::Console console{said, said, false, true};
      const int code = tool::run_tool(boltctl::Commands({nfs, nfs}).root(), words, console);
      const Ran ran{code, said.str(), ""};
      INFO("seed ", seed, ": ", words[0], ": ", ran.out);
      CHECK_FALSE(mentions(ran, "salvage /db"));
      if (code != 0) {
        ++refused;
        CHECK(mentions(ran, "the file changed"));
      } else if (words.back() == "/out") {
        ++made;
        CHECK(states.contains(pairs_in(accounts.fs, "/out")));
        must(accounts.fs.remove("/out"));
      }
      CHECK(must(accounts.fs.list("/")) == Words{"db"});
    }
  }
  CHECK(made > 0);
  CHECK(refused > 0);
}

TEST_CASE("a bad freelist page keeps the last transaction") {
  SimFileSystem fs;
  store_file(fs, "/db", small_image(false));
  const Pairs all = pairs_in(fs, "/db");
  const Image sound = must(Image::open(fs, "/db", {}));
  bolt::Meta meta = sound.meta();
  meta.freelist = 0;
  must(write_meta(*must(fs.open("/db", {.write = true})), meta, sound.slot()));
  CHECK(mentions(run(fs, {"check", "/db"}), "next: boltctl surgery abandon-freelist"));
  for (Words words : {Words{"compact"}, Words{"salvage"}, Words{"surgery", "abandon-freelist"},
                      Words{"freelist", "convert"}}) {
    words.insert(words.end(), {"/db", "--to", "/out", "--force"});
    CHECK(run(fs, words).code == 0);
    CHECK(pairs_in(fs, "/out") == all);
    CHECK_MESSAGE(run(fs, {"check", "/out"}).code == 0, words[0]);
  }
}

TEST_CASE("no command succeeds on a file whose corrupt meta page may hide the last commit") {
  SimFileSystem fs;
  store_file(fs, "/torn", without_page(small_image(false), 1));
  for (const Words& words :
       {Words{"compact", "/torn", "--in-place"}, Words{"compact", "/torn", "--dry-run"},
        Words{"freelist", "convert", "/torn", "--to", "/out"},
        Words{"freelist", "convert", "/torn", "--dry-run"}}) {
    const Ran ran = run(fs, words);
    CHECK_MESSAGE(ran.code == tool::kCorruptInput, ran.err);
    CHECK(mentions(ran, "may not be the latest"));
    CHECK(must(fs.list("/")) == Words{"torn"});
  }
  for (const char* command : {"dump", "top", "buckets"}) {
    const Ran hidden = run(fs, {command, "/torn"});
    const Ran selected = run(fs, {command, "/torn", "--state", "0"});
    CHECK_MESSAGE(hidden.code == tool::kCorruptInput, hidden.err);
    CHECK(mentions(hidden, "pass --state 0"));
    CHECK(selected.code == 0);
    CHECK(selected.out == hidden.out);
  }
  CHECK(run(fs, {"surgery", "remove-bucket", "/torn", "--bucket", "data", "--to", "/less"}).code ==
        tool::kFoundWrong);
  CHECK(run(fs, {"salvage", "/torn", "--to", "/out"}).code == tool::kFoundWrong);
}

TEST_CASE("a dry run rejects what the real run rejects, and neither names a temporary file") {
  SimFileSystem fs;
  std::string unordered = small_image(true);
  for (std::size_t at = 0; (at = unordered.find("000035", at)) != std::string::npos;)
    unordered[at] = '9';
  store_file(fs, "/unordered", unordered);
  store_file(fs, "/db", small_image(true));
  store_file(fs, "/taken", "x");
  std::vector<std::pair<Words, std::string>> lines = {
      {{"compact", "/unordered", "--to", "/out"}, "bolt /unordered:"}};
  for (const Words& command : {Words{"compact"}, Words{"salvage"}, Words{"freelist", "convert"},
                               Words{"surgery", "rebuild-freelist"}}) {
    for (const auto& [target, name] :
         {std::pair{"/taken", "/taken"}, {"/db", "/db"}, {"/absent/out", "/absent"}}) {
      Words words = command;
      words.insert(words.end(), {"/db", "--to", target});
      lines.emplace_back(words, name);
    }
    Words words = command;
    words.insert(words.end(), {"/db", "--to", "/out", "--dry-run"});
    CHECK(run(fs, words).code == 0);
  }
  for (auto& [words, name] : lines) {
    const Ran real = run(fs, words);
    words.emplace_back("--dry-run");
    const Ran dry = run(fs, words);
    INFO(real.err, dry.err);
    CHECK(real.code > tool::kFoundWrong);
    CHECK(dry.code == real.code);
    for (const Ran& ran : {real, dry}) {
      CHECK(ran.err.find(name) != std::string::npos);
      CHECK_FALSE(mentions(ran, "boltctl-tmp"));
    }
  }
  CHECK(must(fs.list("/")).size() == 3);
}

TEST_CASE("a file of another format is identified before any corruption is reported") {
  const std::map<std::string, std::string> files = {
      {"", "is empty"},
      {"\x28\xb5\x2f\xfd....", "zstd -dc"},
      {"<html>403</html>\n", "is text"},
      {std::string("SQLite format 3") + std::string(5000, '\0'), "SQLite"},
      {std::string(9000, '\0'), "only zeros"},
      {std::string(16, '\0') + "\xed\x0c\xda\xed", "big-endian"},
      {std::string(9000, '\1'), "belong to another program"}};
  SimFileSystem fs;
  for (const auto& file : files) {
    store_file(fs, "/db", file.first);
    for (const Words& words :
         {Words{"check", "/db"}, Words{"top", "/db"}, Words{"salvage", "/db", "--to", "/out"}}) {
      const Ran ran = run(fs, words);
      CHECK_MESSAGE((ran.code != 0 && mentions(ran, file.second) && !mentions(ran, "salvage")),
                    ran.err);
    }
  }
  store_file(fs, "/db", small_image(true).replace(0, 2048, 2048, 'x'));
  CHECK(mentions(run(fs, {"check", "/db"}), "next: boltctl salvage"));
  tool_test::SharedExport nfs(fs);
  must(make_dirs(fs, "/dir/member/snap"));
  nfs.closed = "/dir/member";
  CHECK(mentions(run(nfs, {"check", "/dir"}), "permission denied"));
}

TEST_CASE("256 KiB pages are readable, and printed binary names are accepted as arguments") {
  std::string every;
  for (int c = 0; c < 256; ++c) every += static_cast<char>(c);
  const std::set<std::string> names = {every,   "\xc2\x85", "a/b", "\\x41", "A",   "\"q\"",
                                       "[a,b]", "-1",       "12",  "key",   "get", "++"};
  SimFileSystem fs;
  const auto file = must(fs.open("/db", {.write = true, .create = true}));
  bolt::Builder builder(*file, "/db", {.page_size = 256 << 10});
  must(builder.begin_bucket("key", 0));
  for (const std::string& name : names) {
    must(builder.begin_bucket(name, 0));
    must(builder.put(name, name));
    must(builder.end_bucket());
  }
  must(builder.end_bucket());
  must(builder.finish());
  CHECK(run(fs, {"check", "/db"}).code == 0);
  CHECK(mentions(run(fs, {"top", "/db"}), "key/a/b"));
  std::istringstream lines(run(fs, {"keys", "/db", "key"}).out);
  for (const std::string& name : names) {
    std::string word;
    std::getline(lines, word);
    word.resize(word.rfind("  (bucket)"));
    CHECK(run(fs, {"get", "--raw", "/db", "--", "key", word, word}).out == name);
    CHECK(run(fs, {"get", "--raw", "/db", "key/" + word, "--", word}).out == name);
    CHECK(run(fs, {"keys", "/db", "key/" + word, "--prefix=" + word}).out == word + "\n");
  }
  CHECK(mentions(run(fs, {"dump", "/db", "-o", "json"}), "\"valueText\":\"\\\"q\\\"\""));
}
