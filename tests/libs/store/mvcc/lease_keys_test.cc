#include "lease_keys.h"

#include <doctest/doctest.h>

#include <array>
#include <set>
#include <vector>

#include "index/key_entry.h"
#include "truss/test_support/heap_count.h"

namespace truss::lease {
namespace {

using mvcc::IndexedKey;
using mvcc::KeyEntry;

void check_same_keys(const LeaseKeys& keys, const std::set<ByteView>& model) {
  REQUIRE(keys.size() == model.size());
  if (!model.empty()) {
    CHECK(keys.first() == *model.begin());
    CHECK(keys.last() == *model.rbegin());
  }
  for (const auto after : std::array<std::optional<ByteView>, 4>{std::nullopt, "a", "b", "c"}) {
    for (std::size_t limit = 0; limit <= 3; ++limit) {
      std::vector<ByteView> expected(after ? model.upper_bound(*after) : model.begin(),
                                     model.end());
      expected.resize(std::min(limit, expected.size()));
      std::vector<ByteView> visited;
      keys.for_each(after, limit, [&](ByteView key) { visited.push_back(key); });
      CHECK(visited == expected);
    }
  }
}

TEST_CASE("a lease's keys match a set after every sequence of five insertions and removals") {
  const std::array entries{KeyEntry::make("a"), KeyEntry::make("b"), KeyEntry::make("c")};
  for (std::size_t sequence = 0; sequence < 7776; ++sequence) {  // Each step has six choices.
    LeaseKeys keys;
    std::set<ByteView> model;
    for (std::size_t step = 0, choices = sequence; step < 5; ++step, choices /= 6) {
      const IndexedKey key(*entries[choices % 3]);
      if (choices % 6 < 3) {
        keys.insert(key);
        model.insert(key.view());
      } else {
        keys.erase(key);
        model.erase(key.view());
      }
    }
    check_same_keys(keys, model);
  }
}

TEST_CASE("the only key of a lease needs no allocation") {
  const auto entry = KeyEntry::make("lock");
  LeaseKeys keys;
  const auto reattach = [&] {
    keys.erase(IndexedKey(*entry));
    keys.insert(IndexedKey(*entry));
  };
  CHECK(test_support::heap_allocations(reattach) == 0);
  CHECK(keys.size() == 1);
}

}  // namespace
}  // namespace truss::lease
