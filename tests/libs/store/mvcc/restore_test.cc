#include <algorithm>
#include <array>
#include <map>

#include "fixture.h"
#include "index/index_builder.h"
#include "truss/common/random.h"
#include "truss/lease/lessor.h"

/// The index as a start builds it.
using namespace truss;
using namespace truss::mvcc;

namespace {

/// Long common beginnings, zeros, ends at and between multiples of eight bytes, few at the end.
std::string any_key(SeededRandom& random) {
  std::string key(random.below(4) * 8 + (random.below(4) == 0 ? 1200 : 0), 'p');
  const std::uint64_t length = (key.empty() ? 1 : 0) + random.below(12);
  for (std::uint64_t i = 0; i < length; ++i) key += "\0\1ab\xff"[random.below(5)];
  return key;
}

/// Returns all that an entry knows about its key's history.
std::vector<std::int64_t> history_of(const KeyEntry& entry) {
  std::vector<std::int64_t> out{entry.created(), entry.version(),
                                static_cast<std::int64_t>(entry.largest().bytes())};
  for (const KeyEntry::Item& item : entry.changes())
    out.insert(out.end(), {item.main, item.sub, item.tombstone, item.leased});
  return out;
}

/// Compares the builder's index with one that gets the records in the order of their revisions.
void check_built_index(IndexBuilder& builder, std::vector<RecordFacts> records) {
  std::ranges::sort(records, [](const auto& a, const auto& b) { return a.revision < b.revision; });
  std::map<ByteView, KeyEntry::Ptr> expected;
  std::map<ByteView, std::int64_t> expected_leases;
  for (const RecordFacts& r : records) {
    KeyEntry::Ptr& entry = expected[r.key];
    if (!entry) entry = KeyEntry::make(r.key);
    entry->restore(r.revision, r.tombstone, r.created, r.version, {r.lease, r.size});
    expected_leases[r.key] = r.lease;
  }
  std::vector<LeasedKey> leased;
  const KeyTree tree = builder.take(leased);

  auto next = expected.begin();
  KeyTree::walk(tree.lower_bound(""), tree.end(), [&](const KeyEntry& entry) {
    REQUIRE((next != expected.end() && entry.key() == next->first));
    CHECK((history_of(entry) == history_of(*next++->second)));
    return true;
  });
  CHECK((next == expected.end()));
  std::erase_if(expected_leases, [](const auto& pair) { return pair.second == 0; });
  CHECK(leased.size() == expected_leases.size());
  for (const auto& [key, lease] : leased) CHECK(lease == LeaseId{expected_leases[key.view()]});
}

/// Returns one or more passes over the keys, with none, few or many other changes in between.
std::vector<RecordFacts> passes_over(const std::vector<std::string>& keys, SeededRandom& random) {
  const std::size_t writes = keys.size() * std::array{10U, 10U, 11U, 30U}[random.below(4)] / 10;
  const std::uint64_t others_percent = std::array{0U, 2U, 7U, 30U}[random.below(4)];
  const std::uint64_t other_keys = random.below(2) == 0 ? 5 : keys.size();
  const std::uint64_t leases = 1 + random.below(3);
  std::vector<std::int64_t> versions(keys.size());
  std::vector<RecordFacts> records;
  const auto write = [&](std::size_t key, bool tombstone) {
    const std::int64_t i = std::ssize(records);
    versions[key] = tombstone ? 0 : versions[key] + 1;
    const auto lease = static_cast<std::int64_t>(tombstone ? 0 : random.below(leases));
    records.push_back({{2 + i / 3, i % 3},
                       tombstone,
                       keys[key],
                       i,
                       versions[key],
                       lease,
                       SizeClass(random.below(5000))});
  };
  for (std::size_t i = 0; i < writes; ++i) {
    write(i % keys.size(), false);
    if (random.below(100) >= others_percent) continue;
    const bool tombstone = random.below(2) == 0;
    write(random.below(other_keys), tombstone);
  }
  return records;
}

}  // namespace

TEST_CASE("records in any order give each key its whole history and its newest lease") {
  SeededRandom random(1);
  for (int round = 0; round < 60; ++round) {
    std::vector<std::string> keys(1 + random.below(round % 2 == 0 ? 20 : 1500));
    for (std::string& key : keys) key = any_key(random);
    std::vector<RecordFacts> records;
    for (std::int64_t i = 0; i < 50 * round; ++i) {
      const ByteView key = keys[random.below(keys.size())];
      const Revision revision{2 + i / 3, i % 3};
      const bool tombstone = random.below(3) == 0;
      const auto lease = static_cast<std::int64_t>(tombstone ? 0 : random.below(4));
      const SizeClass size(random.below(5000));
      records.push_back({revision, tombstone, key, i, i + 1, lease, size});
      std::swap(records.back(), records[random.below(records.size())]);
    }
    IndexBuilder builder(-1);
    std::vector<IndexBuilder::Part*> parts(1 + random.below(5));
    for (auto& part : parts) part = &builder.add_part();
    for (const RecordFacts& record : records) parts[random.below(parts.size())]->add(record);
    for (auto* part : parts) part->finish();
    check_built_index(builder, records);
  }
}

TEST_CASE("a change that arrives out of order moves at most one other change of its key") {
  const KeyEntry::Ptr lock = KeyEntry::make("lock");
  for (const bool tombstone : {true, false}) {
    for (std::int64_t main = tombstone ? 201 : 200; main > 1; main -= 2) {
      const std::vector before(lock->changes().begin(), lock->changes().end());
      lock->restore_unordered({main, 0}, tombstone, main, 1, {});
      int moved = 0;
      for (std::size_t i = 0; i < before.size(); ++i)
        moved += before[i].main != lock->changes()[i].main ? 1 : 0;
      REQUIRE(moved <= 1);
    }
  }
  lock->sort_changes();
  CHECK(lock->changes().size() == 200);
  CHECK(lock->created() == 200);
  CHECK_FALSE(lock->live());
}

TEST_CASE("passes over ascending, nearly ascending and random keys give each key its history") {
  SeededRandom random(1);
  for (std::size_t round = 0; round < 96; ++round) {
    CAPTURE(round);
    const std::size_t disorder = std::array{1U, 30U, 5000U}[round % 3];
    std::vector<std::string> keys(5 + random.below(5000));
    for (std::size_t i = 0; i < keys.size(); ++i) {
      keys[i] = std::to_string(10'000 + i);
      keys[i].swap(keys[i - random.below(std::min(i + 1, disorder))]);
    }
    const std::vector<RecordFacts> records = passes_over(keys, random);
    // The index must also be right if a compaction has left records that it should have removed.
    IndexBuilder builder(round % 5 == 0 ? std::ssize(records) : -1);
    const std::size_t parts = 1 + round % 8;
    std::vector<Thread> threads;
    for (std::size_t i = 0; i < parts; ++i) {
      threads.emplace_back("part", [&, i, part = &builder.add_part()] {
        const std::size_t end = records.size() * (i + 1) / parts;
        for (std::size_t at = records.size() * i / parts; at < end; ++at) part->add(records[at]);
        part->finish();
      });
    }
    threads.clear();
    check_built_index(builder, records);
  }
}

namespace {

constexpr int kLeases = 3;

struct Restarted {
  std::vector<std::string> pairs;  ///< at several revisions
  std::vector<std::vector<std::string>> leased;
  friend bool operator==(const Restarted&, const Restarted&) = default;
};

/// Puts and deletions of many keys, then of few.
void live(Fixture& f) {
  lease::Lessor lessor(*f.backend, f.world.clock(), {});
  f.store->set_lease_links(&lessor);
  for (int i = 1; i <= kLeases; ++i) REQUIRE(lessor.grant(LeaseId{i}, 1000));
  SeededRandom random(2);
  for (int i = 0; i < 12'000; ++i) {
    const std::string key = std::to_string(random.below(i < 6000 ? 8000 : 300));
    if (random.below(6) == 0) {
      f.del(key);
    } else {
      f.put(key, std::string(100, 'v'), LeaseId{static_cast<std::int64_t>(random.below(4))});
    }
    if (i % 1000 == 0) f.backend->force_commit();
  }
  f.store->set_lease_links(nullptr);
}

Restarted restart(Fixture& f, unsigned threads) {
  f.options.restore_threads = threads;
  f.reopen();
  lease::Lessor lessor(*f.backend, f.world.clock(), {});
  REQUIRE(lessor.restore());
  f.store->set_lease_links(&lessor);
  Restarted out;
  for (const std::int64_t revision : {0, 4000, 9000}) {
    const auto pairs = f.pairs({.key = kAll, .range_end = kAll, .revision = revision});
    out.pairs.insert(out.pairs.end(), pairs.begin(), pairs.end());
  }
  for (int i = 1; i <= kLeases; ++i) {
    out.leased.push_back(lessor.time_to_live(LeaseId{i}, true).value().keys);
  }
  f.store->set_lease_links(nullptr);
  return out;
}

}  // namespace

TEST_CASE("an index built by several threads is that built by one") {
  Fixture f;
  live(f);
  const Restarted one = restart(f, 1);
  CHECK(one.pairs.size() > 5000);
  for (const auto& keys : one.leased) CHECK(keys.size() > 100);
  CHECK(restart(f, 2) == one);
  CHECK(restart(f, 5) == one);
}
