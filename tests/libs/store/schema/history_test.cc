#include "truss/schema/history.h"

#include <doctest/doctest.h>

#include "truss/bolt/bolt.h"
#include "truss/schema/buckets.h"
#include "truss/schema/key_value.h"
#include "truss/schema/meta.h"
#include "truss/schema/readable.h"
#include "truss/schema/revision.h"
#include "truss/test_support/temp_dir.h"

using namespace truss;
using namespace truss::schema;

namespace {

struct Put {
  std::int64_t revision;
  std::string key;
  std::int64_t create_revision;
  std::int64_t version;
};

MissingHistory missing_of(const std::vector<Put>& puts, std::int64_t compacted = 0) {
  PosixFileSystem fs;
  const test_support::TempDir dir;
  const auto db = bolt::DB::open(fs, dir / "db", {.no_sync = true}).value();
  auto tx = db->begin_write().value();
  REQUIRE(create_buckets(tx).has_value());
  auto keys = tx.bucket(bucket_name(BucketId::kKey)).value().value();
  for (const Put& put : puts) {
    const KeyValueView kv{put.key, put.create_revision, put.revision, put.version, "v", 0};
    REQUIRE(
        keys.put(RevisionKey({put.revision, 0}).view(), encode_key_value(kv).view()).has_value());
  }
  auto meta = tx.bucket(bucket_name(BucketId::kMeta)).value().value();
  if (compacted > 0)
    REQUIRE(meta.put(kFinishedCompactKey, RevisionKey({compacted, 0}).view()).has_value());
  MissingHistory missing = missing_history(tx).value();
  CHECK(missing_revisions(tx).value() == missing.revisions);
  return missing;
}

}  // namespace

TEST_CASE("a complete or compacted history has no gaps") {
  CHECK(missing_of({{2, "a", 2, 1}, {3, "b", 3, 1}, {4, "a", 2, 2}}).whole());
  CHECK(missing_of({{3, "b", 3, 1}, {9, "a", 2, 5}, {11, "a", 2, 6}}, 10).whole());
}

TEST_CASE("missing revisions and keys with missing versions are reported") {
  const MissingHistory missing =
      missing_of({{2, "a", 2, 1}, {5, "a", 2, 3}, {6, "b", 6, 1}, {9, "c", 8, 2}});
  CHECK(missing.revisions == std::vector<RevisionRange>{{3, 4}, {7, 8}});
  CHECK(missing.keys == std::vector<std::string>{"a", "c"});
  CHECK(missing.key_count == 2);
  CHECK(missing.last == 9);
}

TEST_CASE("all keys with missing versions are counted once, and the first ones are named") {
  constexpr std::int64_t kKeys = MissingHistory::kMaxKeys + 5;
  std::vector<Put> puts;
  for (std::int64_t n = 0; n < 2 * kKeys; ++n)
    puts.push_back({n + 2, std::to_string(9999 - n % kKeys), 2, 5});
  const MissingHistory missing = missing_of(puts);
  CHECK(missing.key_count == kKeys);
  REQUIRE(missing.keys.size() == MissingHistory::kMaxKeys);
  CHECK(missing.keys.front() == "8995");
  CHECK(missing.keys.back() == "9994");
}

TEST_CASE("both scans name the first undecodable record, wherever it is in a batch") {
  PosixFileSystem fs;
  const test_support::TempDir dir;
  const auto db = bolt::DB::open(fs, dir / "db", {.no_sync = true}).value();
  auto tx = db->begin_write().value();
  REQUIRE(create_buckets(tx).has_value());
  auto keys = tx.bucket(bucket_name(BucketId::kKey)).value().value();
  constexpr std::int64_t kLast = 70;
  for (std::int64_t revision = 2; revision <= kLast; ++revision) {
    const KeyValueView kv{"a", 2, revision, revision - 1, "v", 0};
    REQUIRE(keys.put(RevisionKey({revision, 0}).view(), encode_key_value(kv).view()).has_value());
  }
  for (std::int64_t revision = kLast; revision >= 2; --revision) {
    const RevisionKey key({revision, 0});
    REQUIRE(keys.put(key.view(), "\xff").has_value());
    const std::string message = missing_history(tx).error().message;
    CHECK(message.starts_with("bucket key, key " + truss::quoted(key.view()) + ": malformed"));
    CHECK(message == missing_revisions(tx).error().message);
  }
}

TEST_CASE("revision keys in a message are shown as revisions, and other keys are unchanged") {
  const std::string raw(RevisionKey({248, 3}).view());
  CHECK(with_revisions("keys from " + truss::quoted(raw) + " below \"a\\\"b\"") ==
        "keys from 248_3 below \"a\\\"b\"");
  // These bytes have named escapes: \n and \".
  const std::string dead(RevisionKey({2620, 34}, true).view());
  CHECK(with_revisions(truss::quoted(dead)) == "2620_34t");
  CHECK(with_revisions("an open \"quote") == "an open \"quote");
}

TEST_CASE("the compaction revision includes a compaction that has not finished") {
  Meta meta;
  CHECK_FALSE(meta.compacted());
  meta.scheduled_compact = 7;
  CHECK(meta.compacted() == 7);
  meta.finished_compact = 5;
  CHECK(meta.compacted() == 7);
  meta.scheduled_compact.reset();
  CHECK(meta.compacted() == 5);
}
