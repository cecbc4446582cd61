#include "range_cache.h"

#include <doctest/doctest.h>

namespace truss::proxy {
namespace {

constexpr MonoTime kNow{std::chrono::seconds(100)};

SharedBytes answer(const char* text) { return SharedBytes::copy(text); }

TEST_CASE("a response is cached until a client has seen a later revision") {
  RangeCache cache(10, 1 << 20, std::chrono::seconds(1));
  cache.add("k", answer("old"), 5, kNow);
  cache.shown(5);
  REQUIRE(cache.find("k", false, kNow).has_value());
  cache.shown(6);
  CHECK_FALSE(cache.find("k", false, kNow).has_value());
}

TEST_CASE("a write that bypasses the proxy becomes visible after the maximum age") {
  RangeCache cache(10, 1 << 20, std::chrono::seconds(1));
  cache.add("k", answer("old"), 5, kNow);
  CHECK(cache.find("k", false, kNow + std::chrono::seconds(1)).has_value());
  CHECK_FALSE(cache.find("k", false, kNow + std::chrono::milliseconds(1001)).has_value());
}

TEST_CASE("a range at a fixed revision stays valid after later writes") {
  RangeCache cache(10, 1 << 20, std::chrono::seconds(1));
  cache.add("k at 3", answer("past"), 5, kNow);
  cache.shown(9);
  CHECK(cache.find("k at 3", true, kNow).has_value());
  cache.clear();
  CHECK_FALSE(cache.find("k at 3", true, kNow).has_value());
  CHECK(cache.bytes() == 0);
}

TEST_CASE("a response older than a revision already seen is not served") {
  RangeCache cache(10, 1 << 20, std::chrono::seconds(1));
  cache.shown(7);
  cache.add("k", answer("early"), 5, kNow);
  CHECK_FALSE(cache.find("k", false, kNow).has_value());
}

TEST_CASE("the least recently used entries are evicted") {
  RangeCache cache(2, 1 << 20, std::chrono::seconds(1));
  cache.add("a", answer("1"), 1, kNow);
  cache.add("b", answer("2"), 1, kNow);
  CHECK(cache.find("a", false, kNow).has_value());
  cache.add("c", answer("3"), 1, kNow);
  CHECK(cache.size() == 2);
  CHECK(cache.find("a", false, kNow).has_value());
  CHECK_FALSE(cache.find("b", false, kNow).has_value());
}

TEST_CASE("memory is bounded") {
  RangeCache cache(1000, 16 << 10, std::chrono::seconds(1));
  const std::string large(1000, 'x');
  for (int i = 0; i < 100; ++i) {
    cache.add(std::to_string(i), SharedBytes::copy(large), 1, kNow);
    CHECK(cache.bytes() <= 16 << 10);
  }
  CHECK(cache.size() > 5);
  cache.add("too large", SharedBytes::copy(std::string(10000, 'x')), 1, kNow);
  CHECK_FALSE(cache.find("too large", false, kNow).has_value());
}

}  // namespace
}  // namespace truss::proxy
