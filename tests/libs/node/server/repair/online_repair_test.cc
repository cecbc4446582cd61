#include <doctest/doctest.h>

#include "database_repair_lab.h"

/// Running members repair their corrupt databases from their peers.
namespace database_repair_test {

TEST_CASE("database repair: a running member fetches only the corrupt page") {
  Lab lab;
  std::string name;
  SUBCASE("a follower") { name = lab.follower(); }
  SUBCASE("the leader") { name = lab.leader(); }
  for (const std::uint64_t repairs : {1, 2}) {
    lab.corrupt(name, marker_of(40));
    CHECK(lab[name].get(key_of(40)) == std::nullopt);
    REQUIRE(lab.run_until([&] { return lab.counters(name).database_repairs == repairs; }));
    CHECK(lab.counters(name).repair_fetched_bytes < repairs * 2 * kPage);
    lab.world.run_for(10s);
    lab.check_intact();
  }
  CHECK(lab.disk(name).list("/data/member/quarantine").value().size() == 2);
  lab.power_off(name);
  lab.restart(name);
  lab.check_intact();
}

TEST_CASE("database repair: three running members repair each other") {
  Lab lab;
  int n = 20;
  for (const std::string& name : lab.names) {
    lab.corrupt(name, marker_of(n += 20));
    CHECK(lab[name].get(key_of(n)) == std::nullopt);
  }
  lab.world.run_for(10s);
  lab.check_intact();
}

TEST_CASE("database repair: a compaction that meets a corrupt page brings no deleted key back") {
  Lab lab;
  lab.put("before", "<next to the tombstone>");
  lab.erase(key_of(1));
  lab.put("after", "<next to the tombstone>");
  lab.write_padding(30);
  lab.world.run_for(1s);
  const std::string name = lab.follower();
  lab.corrupt(name, "<next to the tombstone>");
  lab.compact(lab.revision());
  REQUIRE(lab.run_until([&] { return lab.counters(name).database_repairs == 1; }));
  CHECK(lab.counters(name).repair_fetched_bytes < 3 * kPage);
  CHECK(lab[name].get(key_of(1)) == std::nullopt);
  lab.check_intact();
}

}  // namespace database_repair_test
