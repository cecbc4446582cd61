#include "range_cache.h"

#include <doctest/doctest.h>

namespace truss::proxy {
namespace {

constexpr MonoTime kNow{std::chrono::seconds(100)};

SharedBytes answer(const char* text) { return SharedBytes::copy(text); }

TEST_CASE("a response is cached until the cluster sends another header") {
  RangeCache cache(10, 1 << 20, std::chrono::seconds(1));
  cache.observe("revision 5");
  cache.add("k", answer("old"), 0, kNow);
  cache.observe("revision 5");
  REQUIRE(cache.find("k", kNow).has_value());
  cache.observe("revision 4");
  CHECK_FALSE(cache.find("k", kNow).has_value());
  CHECK(cache.bytes() == 0);
}

TEST_CASE("a write that bypasses the proxy becomes visible after the maximum age") {
  RangeCache cache(10, 1 << 20, std::chrono::seconds(1));
  cache.add("k", answer("old"), 0, kNow);
  CHECK(cache.find("k", kNow + std::chrono::seconds(1)).has_value());
  CHECK_FALSE(cache.find("k", kNow + std::chrono::milliseconds(1001)).has_value());
}

TEST_CASE("a response that was overtaken is not cached") {
  RangeCache cache(10, 1 << 20, std::chrono::seconds(1));
  cache.observe("revision 5");
  const RangeCache::Generation requested = cache.generation();
  SUBCASE("by a write") { cache.observe("revision 7"); }
  SUBCASE("by a change of permissions") { cache.clear(); }
  cache.observe("revision 5");
  cache.add("k", answer("early"), requested, kNow);
  CHECK_FALSE(cache.find("k", kNow).has_value());
}

TEST_CASE("the least recently used entries are evicted") {
  RangeCache cache(2, 1 << 20, std::chrono::seconds(1));
  cache.add("a", answer("1"), 0, kNow);
  cache.add("b", answer("2"), 0, kNow);
  CHECK(cache.find("a", kNow).has_value());
  cache.add("c", answer("3"), 0, kNow);
  CHECK(cache.size() == 2);
  CHECK(cache.find("a", kNow).has_value());
  CHECK_FALSE(cache.find("b", kNow).has_value());
}

TEST_CASE("memory is bounded") {
  RangeCache cache(1000, 16 << 10, std::chrono::seconds(1));
  const std::string large(1000, 'x');
  for (int i = 0; i < 100; ++i) {
    cache.add(std::to_string(i), SharedBytes::copy(large), 0, kNow);
    CHECK(cache.bytes() <= 16 << 10);
  }
  CHECK(cache.size() > 5);
  cache.add("too large", SharedBytes::copy(std::string(10000, 'x')), 0, kNow);
  CHECK_FALSE(cache.find("too large", kNow).has_value());
}

}  // namespace
}  // namespace truss::proxy
