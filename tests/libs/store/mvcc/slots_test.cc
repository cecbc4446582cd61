#include "fixture.h"
#include "truss/common/crc32c.h"
#include "truss/schema/revision.h"

/// Tests the slot hashes that members compare to find the keys on which they differ.
using namespace truss;
using namespace truss::mvcc;

namespace {

using Slots = std::vector<std::uint32_t>;

std::uint32_t slot_of(ByteView key) { return crc32c(key) % cluster::kSlots; }

/// Scans all records and returns the number of slices that the scan took.
Result<int> scan(Fixture& f, std::int64_t revision) {
  SlotScan scan(revision);
  for (int slices = 1;; ++slices) {
    TRUSS_ASSIGN(const bool done, f.store->scan_slots(scan));
    if (done) return slices;
  }
}

Slots scanned(Fixture& f, std::int64_t revision) {
  const auto slices = scan(f, revision);
  REQUIRE_MESSAGE(slices, (slices ? "" : slices.error().message));
  return f.store->slot_hashes(revision)->slots;
}

Slots differing(const Slots& a, const Slots& b) {
  Slots out;
  for (std::uint32_t i = 0; i < cluster::kSlots; ++i) {
    if (a[i] != b[i]) out.push_back(i);
  }
  return out;
}

/// Modifies the `key` bucket directly, bypassing the store.
void edit(Fixture& f, const std::function<Result<>(bolt::Bucket&)>& change) {
  f.backend->force_commit();
  Result<> outcome = fail(Code::kUnavailable, "not done");
  f.backend->update(
      [&](bolt::Tx& tx) -> Result<> {
        TRUSS_ASSIGN(auto keys, tx.create_bucket_if_absent("key"));
        return change(keys);
      },
      [&](Result<> done) { outcome = std::move(done); });
  REQUIRE(f.world.run_until([&] { return outcome.has_value(); }));
}

void write_record(Fixture& f, Revision at, ByteView key, ByteView value) {
  const auto record = KeyValue::encode({.key = key,
                                        .create_revision = at.main,
                                        .mod_revision = at.main,
                                        .version = 1,
                                        .value = value});
  edit(f,
       [&](bolt::Bucket& keys) { return keys.put(schema::RevisionKey(at).view(), record.record); });
}

/// Keys written, overwritten and deleted: the current revision is 2 + 300 + 100 + 1.
void write_keys(Fixture& f) {
  for (int i = 0; i < 300; ++i) f.put("k" + std::to_string(i), std::to_string(i));
  for (int i = 0; i < 100; ++i) f.put("k" + std::to_string(i), "again");
  CHECK(f.del("k25", "k26") == 11);
}

}  // namespace

TEST_CASE("a compaction computes the same slot hashes as a scan, regardless of later writes") {
  Fixture f({.compaction_batch_limit = 50});
  f.store->hash_slots(true);
  write_keys(f);
  const std::int64_t at = f.store->current_revision() - 20;
  const Slots in_memory = scanned(f, at);
  f.backend->force_commit();
  CHECK(scanned(f, at) == in_memory);
  for (int i = 0; i < 50; ++i) f.put("k" + std::to_string(i), "later");
  CHECK(scanned(f, at) == in_memory);
  f.compact(at);
  CHECK(f.store->slot_hashes(at)->revision == at);
  CHECK(f.store->slot_hashes(at)->slots == in_memory);
  f.reopen();
  CHECK(f.store->slot_hashes(at) == nullptr);
  CHECK(scanned(f, at) == in_memory);
  CHECK(differing(in_memory, scanned(f, at + 1)).size() == 1);
}

TEST_CASE("a compaction interrupted by a restart still computes all slot hashes") {
  Fixture f({.compaction_batch_limit = 5});
  write_keys(f);
  const Slots before = scanned(f, 390);
  f.backend->force_commit();
  REQUIRE(f.store->compact(390));
  f.world.run_for(std::chrono::milliseconds(25));
  f.reopen();
  f.store->hash_slots(true);
  REQUIRE(f.world.run_until([&] { return f.store->slot_hashes(390) != nullptr; }));
  CHECK(f.store->slot_hashes(390)->slots == before);
}

TEST_CASE(
    "a changed, missing or extra record changes its slot's hash and shows in the slot's keys") {
  Fixture f;
  write_keys(f);
  const std::int64_t now = f.store->current_revision();
  const Slots sound = scanned(f, now);
  const auto keys_of = [&](ByteView key) {
    const std::uint32_t slot = slot_of(key);
    auto keys = f.store->slot_keys(now, std::span(&slot, 1), 100);
    REQUIRE(keys);
    return keys->keys;
  };
  const auto find = [&](ByteView key) {
    for (const cluster::StoredKey& k : keys_of(key)) {
      if (k.key == key) return k;
    }
    return cluster::StoredKey{};
  };
  // k7 was put at 9, and again at 309.
  const cluster::StoredKey k7 = find("k7");
  CHECK(k7.revision == 309);
  write_record(f, {309, 0}, "k7", "agaim");
  CHECK(differing(sound, scanned(f, now)) == Slots{slot_of("k7")});
  CHECK(find("k7").revision == 309);
  CHECK(find("k7").record_hash != k7.record_hash);
  write_record(f, {9, 0}, "k7", "of the past");
  CHECK(differing(sound, scanned(f, now)) == Slots{slot_of("k7")});

  edit(f, [](bolt::Bucket& keys) { return keys.remove(schema::RevisionKey({290, 0}).view()); });
  CHECK(find("k288").record_hash == 0);
  f.reopen();
  CHECK(find("k288").key.empty());
  CHECK(differing(sound, scanned(f, now)).size() == 2);

  write_record(f, {290, 0}, "stray", "bit");
  CHECK(find("stray").key.empty());  // the key is not in the index
  f.reopen();
  CHECK(find("stray").revision == 290);
  CHECK(differing(sound, scanned(f, now)).size() == 3);
}

TEST_CASE("the index tells which records a compaction would keep") {
  Fixture f;
  f.put("k", "first");
  f.put("k", "second");
  CHECK(f.store->is_newest_at("k", {2, 0}, 2).value());
  CHECK_FALSE(f.store->is_newest_at("k", {2, 0}, 3).value());
  CHECK(f.store->is_newest_at("k", {3, 0}, 3).value());
  CHECK_FALSE(f.store->is_newest_at("absent", {3, 0}, 3).value());
  REQUIRE(f.store->compact(3));
  CHECK_FALSE(f.store->is_newest_at("k", {2, 0}, 2).has_value());
}

TEST_CASE("a scan pauses between slices, and fails if a compaction overtakes it") {
  Fixture f;
  const std::string large(100'000, 'x');
  for (int i = 0; i < 25; ++i) f.put("large", large);
  for (int i = 0; i < 2'500; ++i) f.put("small" + std::to_string(i), "v");
  const std::int64_t now = f.store->current_revision();
  CHECK(scan(f, now).value() == 5);
  CHECK(errors::is(scan(f, now + 1).error(), errors::future_revision()));
  SlotScan overtaken(now);
  CHECK_FALSE(f.store->scan_slots(overtaken).value());
  f.put("a", "b");
  f.compact(now + 1);
  CHECK(errors::is(f.store->scan_slots(overtaken).error(), errors::compacted()));
  CHECK(f.store->slot_hashes(now + 1) == nullptr);  // these hashes were never requested
  CHECK(errors::is(f.store->slot_keys(now, {}, 1).error(), errors::compacted()));
}

TEST_CASE("slot_keys respects the limit and truncates long keys") {
  Fixture f;
  const std::string long_key(1'000, 'l');
  f.put(long_key, "v");
  std::vector<std::uint32_t> all(cluster::kSlots);
  for (std::uint32_t i = 0; i < cluster::kSlots; ++i) all[i] = i;
  for (int i = 0; i < 10; ++i) f.put("k" + std::to_string(i), "v");
  const auto some = f.store->slot_keys(12, all, 10).value();
  CHECK(some.keys.size() == 10);
  CHECK(some.more);
  CHECK(some.keys.back().key == "k9");
  const auto every = f.store->slot_keys(12, all, 11).value();
  CHECK_FALSE(every.more);
  CHECK(every.keys.back().key == long_key.substr(0, 128));
  CHECK(every.keys.back().key_hash == crc32c(long_key));
}
