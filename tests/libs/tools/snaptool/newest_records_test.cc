#include "newest_records.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <random>

#include "small_db.h"
#include "truss/snaptool/key_source.h"
#include "truss/test_support/temp_dir.h"

namespace truss::snaptool {
namespace {

using NewestRevisions = std::vector<std::pair<std::string, std::int64_t>>;

/// Records whose value is just their key.
struct StoredRecords {
  explicit StoredRecords(std::size_t batch) : newest(batch) {}

  void add(const std::string& key, bool tombstone) {
    const schema::Revision revision{std::ssize(stored) + 2, 0};
    const schema::RevisionKey head(revision, tombstone);
    const ByteView bytes = stored.emplace_back(std::string(head.view()) + key);
    const ByteView value = bytes.substr(head.view().size());
    newest.add({revision, tombstone, bytes.substr(0, head.view().size()), value}, value,
               model.contains(key));
    model[key] = revision.main;
    if (tombstone) model.erase(key);
  }
  NewestRevisions sorted() {
    newest.sort();
    NewestRevisions out;
    for (std::size_t i = 0; i < newest.size(); ++i) {
      const Record record = newest.at(i).value();
      out.emplace_back(record.value, record.revision.main);
    }
    return out;
  }

  std::deque<std::string> stored;
  std::map<std::string, std::int64_t> model;
  NewestRecords newest;
};

TEST_CASE("the newest records are those of an ordered map, whatever the keys have in common") {
  for (const std::size_t prefix : {0U, 6U, 7U, 8U, 511U, 1100U}) {
    for (const std::size_t batch : {1U, 50U, 100000U}) {
      CAPTURE(prefix);
      CAPTURE(batch);
      std::mt19937 random(prefix + batch);
      StoredRecords records(batch);
      for (int i = 0; i < 2000; ++i) {
        std::string key(random() % 20 == 0 ? random() % (prefix + 1) : prefix, 'p');
        for (auto bytes = random() % 18; bytes > 0; --bytes)
          key += random() % 8 == 0 ? '\xff' : '\0';
        records.add(key, random() % 4 == 0);
      }
      CHECK(records.sorted() == NewestRevisions(records.model.begin(), records.model.end()));
    }
  }
}

TEST_CASE("memory depends on the number of keys, and not on the number of their versions") {
  for (const std::size_t keys : {10U, 10000U}) {
    StoredRecords records(100);
    std::size_t most = 0;
    for (std::size_t i = 0; i < 50000; ++i) {
      records.add(std::to_string(i % keys), false);
      most = std::max(most, records.newest.size());
    }
    CHECK(most <= 2 * keys + 100);
    CHECK(records.sorted() == NewestRevisions(records.model.begin(), records.model.end()));
  }
}

TEST_CASE(
    "reading values fails if a corrupt branch key hides a record in a file without checksums") {
  const test_support::TempDir dir;
  std::vector<snaptool_test::Change> history;
  for (int main = 2; main < 40; ++main)
    history.push_back({main, 0, std::to_string(main), std::string(100, 'v')});
  snaptool_test::write_db(dir / "db", history);
  // A revision that occurs twice is in a branch page too, where no KeyValue follows it.
  std::string bytes = snaptool_test::contents(dir / "db");
  for (const auto& change : history) {
    const schema::RevisionKey key({change.main, 0});
    const std::size_t first = bytes.find(key.view()), last = bytes.rfind(key.view());
    if (first == last) continue;
    const bool leaf_is_first = bytes[first + schema::kRevisionKeyBytes] == '\n';
    ++bytes[(leaf_is_first ? last : first) + schema::kRevisionKeyBytes - 1];
  }
  snaptool_test::write_file(dir / "db", bytes);
  DbFile file = DbFile::open(snaptool_test::posix, dir / "db").value();
  const auto keys = file_keys(file, {}, 0).value();
  const auto read = for_each_key(*keys, [](const schema::KeyValueView&) { return Result<>(); });
  REQUIRE_FALSE(read.has_value());
  CHECK(read.error().code == Code::kNotFound);
}

}  // namespace
}  // namespace truss::snaptool
