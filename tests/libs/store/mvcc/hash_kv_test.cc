#include "fixture.h"

using namespace truss;
using namespace truss::mvcc;
using Strings = std::vector<std::string>;

namespace {

/// The history of the test vectors taken from real etcd 3.4.23.
void write_history(Fixture& f) {
  for (const char* key : {"k0", "k1", "k2", "k3", "k4"}) f.put(key, "a");
  f.put("k0", "b");
  f.put("k0", "c");
  f.del("k1");
  f.put("k1", "again");
  CHECK(f.del("k2", "k4") == 2);
  CHECK(f.put("k9", "z") == 12);
}

struct Vector {
  std::int64_t revision;
  std::uint32_t hash;
};

void check_hashes(Fixture& f, std::initializer_list<Vector> vectors) {
  for (const Vector& v : vectors) {
    const auto hash = f.store->hash_kv(v.revision);
    REQUIRE(hash);
    CHECK_MESSAGE(hash->hash == v.hash, v.revision);
    CHECK(hash->hash_revision == v.revision);
  }
}

}  // namespace

TEST_CASE("HashKV: the vectors of real etcd") {
  Fixture f;
  CHECK(f.store->hash_kv(0)->hash == 1084519789);
  write_history(f);
  const auto before = {Vector{3, 4247421229},  {8, 1118389985},  {9, 2597784024},
                       Vector{10, 2526245970}, {11, 4282269789}, {12, 2091899867}};
  check_hashes(f, before);
  f.backend->force_commit();
  check_hashes(f, before);
  f.compact(9);
  check_hashes(f, {{10, 2999828897}, {12, 3823154579}});
  f.compact(11);
  check_hashes(f, {{12, 2001325720}});
  CHECK(f.store->hash_kv(0)->hash == 2001325720);
  CHECK(f.store->hash_kv(0)->compact_revision == 11);
  CHECK(errors::is(f.store->hash_kv(13).error(), errors::future_revision()));
  CHECK(errors::is(f.store->hash_kv(10).error(), errors::compacted()));
  CHECK(f.store->hash_kv(11).value().hash == 349759739);
  f.reopen();
  check_hashes(f, {{12, 2001325720}});
}

TEST_CASE("HashKV at the compacted revision") {
  Fixture f;
  write_history(f);
  f.compact(9);
  CHECK(f.store->hash_kv(9).value().hash == 3101901955);
}

TEST_CASE(
    "HashKV at the revision of a compaction stays what it was before it, as members compare it") {
  Fixture f({.keep_hashes = true});
  write_history(f);
  std::vector<HashKv> before;
  for (const std::int64_t revision : {3, 9, 11}) {  // the last one is a deletion
    before.push_back(f.store->hash_kv(revision).value());
    f.compact(revision);
  }
  f.put("k0", "later");
  for (const HashKv& hash : before) {
    const auto kept = f.store->hash_kv(hash.hash_revision);
    REQUIRE_MESSAGE(kept, hash.hash_revision);
    CHECK_MESSAGE(kept->hash == hash.hash, hash.hash_revision);
    CHECK(kept->hash_revision == hash.hash_revision);
    CHECK(kept->compact_revision == hash.compact_revision);
    CHECK(kept->current_revision == 13);
  }
  CHECK(errors::is(f.store->hash_kv(10).error(), errors::compacted()));
  f.reopen();
  CHECK(errors::is(f.store->hash_kv(9).error(), errors::compacted()));
}

TEST_CASE("the hashes of the last ten compactions are kept, none of one that a restart broke up") {
  Fixture f({.compaction_batch_limit = 5, .keep_hashes = true});
  for (int i = 0; i < 50; ++i) f.put("k" + std::to_string(i % 7), std::to_string(i));
  f.backend->force_commit();
  REQUIRE(f.store->compact(30));
  f.world.run_for(std::chrono::milliseconds(25));
  f.reopen();
  f.world.run_for(std::chrono::seconds(5));
  CHECK(f.store->hash_kv(30)->compact_revision == 30);
  for (int at = 31; at <= 42; ++at) f.compact(at);
  CHECK_FALSE(f.store->hash_kv(32));
  CHECK(f.store->hash_kv(33)->compact_revision == 32);
}

TEST_CASE("HashKV counts a compaction from when it was asked for") {
  Fixture f;
  write_history(f);
  REQUIRE(f.store->compact(9));
  check_hashes(f, {{10, 2999828897}, {12, 3823154579}});
  f.world.run_for(std::chrono::seconds(5));
  check_hashes(f, {{10, 2999828897}, {12, 3823154579}});
}

TEST_CASE("a deletion at the compacted revision stays until the next compaction, as in real etcd") {
  Fixture f;
  write_history(f);
  f.compact(11);
  CHECK(f.revisions() == Strings{"6/0", "8/0", "10/0", "11/0 t", "11/1 t", "12/0"});
  f.reopen();
  CHECK(f.pairs({.key = "k", .range_end = kAll}) == Strings{"k0=c", "k1=again", "k4=a", "k9=z"});
  f.compact(12);
  CHECK(f.revisions() == Strings{"6/0", "8/0", "10/0", "12/0"});
}
