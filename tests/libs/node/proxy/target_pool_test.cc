#include "target_pool.h"

#include <doctest/doctest.h>

#include <map>

namespace truss::proxy {
namespace {

TEST_CASE("targets without weight take turns") {
  SeededRandom random(1);
  TargetPool pool({{"a"}, {"b"}, {"c"}}, random);
  CHECK(pool.pick({}) == "a");
  CHECK(pool.pick({}) == "b");
  CHECK(pool.pick({}) == "c");
  CHECK(pool.pick({}) == "a");
}

TEST_CASE("the reachable targets with the best priority are used") {
  SeededRandom random(1);
  TargetPool pool({{"far", 20}, {"near", 10}}, random);
  CHECK(pool.pick({}) == "near");
  CHECK(pool.set_unreachable("near", true));
  CHECK_FALSE(pool.set_unreachable("near", true));
  CHECK(pool.pick({}) == "far");
  pool.set_unreachable("near", false);
  CHECK(pool.pick({}) == "near");
}

TEST_CASE("clients are shared out by weight") {
  SeededRandom random(1);
  TargetPool pool({{"one", 0, 1}, {"three", 0, 3}, {"none", 0, 0}}, random);
  std::map<std::string, int> count;
  for (int i = 0; i < 40000; ++i) ++count[*pool.pick({})];
  CHECK(count["one"] > 9000);
  CHECK(count["one"] < 11000);
  CHECK(count["three"] > 29000);
  CHECK(count["none"] > 0);
  CHECK(count["none"] < 400);
}

// etcd's gateway closes every new connection until its next probe.
TEST_CASE("when no target answers each is tried again") {
  SeededRandom random(1);
  TargetPool pool({{"a"}, {"b"}}, random);
  pool.set_unreachable("a", true);
  pool.set_unreachable("b", true);
  const auto first = pool.pick({});
  REQUIRE(first.has_value());
  const auto second = pool.pick({*first});
  REQUIRE(second.has_value());
  CHECK(*first != *second);
  CHECK_FALSE(pool.pick({"a", "b"}).has_value());
}

}  // namespace
}  // namespace truss::proxy
