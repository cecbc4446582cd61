#include <doctest/doctest.h>

#include <algorithm>

#include "sim_cluster.h"
#include "truss/common/testing/memory_logger.h"

using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;

namespace {

/// A cluster that has had its first leader for a while.
struct LoggedCluster : SimCluster {
  LoggedCluster() : first(leader()), second(other({first})), third(other({first, second})) {
    run_seconds(3);
  }

  static std::string hex(const std::string& name) { return id_text(id_of(name)); }
  void run_seconds(int seconds) { world.run_for(std::chrono::seconds(seconds)); }
  std::string log(const std::string& name) { return (*this)[name].logger().text(); }
  std::ptrdiff_t lines_with(const std::string& name, const std::string& text) {
    return std::ranges::count_if((*this)[name].logger().lines(), [&](const std::string& line) {
      return line.find(text) != std::string::npos;
    });
  }
  std::uint64_t unplanned(const std::string& name) {
    return (*this)[name]->maintenance().counters().unplanned_leader_changes;
  }

  const std::string first;
  const std::string second;
  const std::string third;
};

}  // namespace

TEST_CASE("leader log: a transfer is logged as one, and is not an unplanned change") {
  LoggedCluster c;
  c[c.first]->cluster().move_leader(c.id_of(c.second), [](const Result<>&) {});
  c.run_seconds(3);
  const std::string term = std::to_string(c[c.second]->term().value());
  for (const std::string& name : c.names()) {
    INFO(c.log(name));
    CHECK(c.lines_with(name, "elected leader leader=" + c.hex(c.second) + " term=" + term) == 1);
    CHECK(c.lines_with(name, "handed its leadership") == 2);
    CHECK(c.lines_with(name, "warn: ") == 0);
    CHECK(c.unplanned(name) == 0);
  }
  CHECK(c.lines_with(c.first, "leadership transfer finished") == 1);
}

TEST_CASE("leader log: a lost leader is logged once, with the cause") {
  LoggedCluster c;
  std::string cause;
  SUBCASE("it crashes") {
    c.kill(c.first);
    cause = "leader failed; its process has stopped";
  }
  SUBCASE("it hangs") {
    c[c.first].pause(true);
    cause = "leader sent no heartbeat";
  }
  c.run_seconds(4);
  for (const std::string& name : {c.second, c.third}) {
    INFO(c.log(name));
    CHECK(c.lines_with(name, "warn: lost leader leader=" + c.hex(c.first)) == 1);
    CHECK(c.lines_with(name, cause) == 2);
    CHECK(c.lines_with(name, "this member has a quorum again") == 0);
    CHECK(c.unplanned(name) == 1);
  }
}

TEST_CASE("leader log: a member that has missed an election logs the leader's true term") {
  LoggedCluster c;
  c.kill(c.third);
  c[c.first]->cluster().move_leader(c.id_of(c.second), [](const Result<>&) {});
  c.run_seconds(3);
  c.start(c.third);
  c.run_seconds(3);
  const std::string term = std::to_string(c[c.second]->term().value());
  INFO(c.log(c.third));
  CHECK(c.lines_with(c.third, "elected leader leader=" + c.hex(c.second) + " term=" + term) == 1);
  CHECK(c.lines_with(c.third, "elected leader " + c.hex(c.second) + " at term " + term) == 1);
  CHECK(c.unplanned(c.third) == 0);
}

TEST_CASE(
    "leader log: a lost quorum gives one line with the missing members, and a rare reminder") {
  LoggedCluster c;
  c.kill(c.first);
  c.kill(c.second);
  c.run_seconds(10);
  const auto [low, high] = std::minmax({c.id_of(c.first), c.id_of(c.second)});
  const std::string line = "cannot reach 2 of the 3 voting members missing-member-ids=[" +
                           id_text(low) + "," + id_text(high) + "]";
  INFO(c.log(c.third));
  CHECK(c.lines_with(c.third, line) == 1);
  const auto before = c.lines_with(c.third, "");
  c.run_seconds(100);
  CHECK(c.lines_with(c.third, "") == before);
  c.run_seconds(200);
  CHECK(c.lines_with(c.third, line) == 2);
}

TEST_CASE("leader log: a restored quorum gives one line with the members that are still missing") {
  LoggedCluster c;
  c.kill(c.first);
  c.kill(c.second);
  c.run_seconds(10);
  CHECK(c.lines_with(c.third, "this member has a quorum again") == 0);
  c.start(c.second);
  c.run_seconds(10);
  INFO(c.log(c.third));
  CHECK(c.lines_with(c.third, "info: this member has a quorum again") == 1);
  CHECK(c.lines_with(c.third, "s missing-member-ids=[" + c.hex(c.first) + "] local-member") == 1);
}

TEST_CASE("leader log: a leader that loses its quorum is not said to have handed over") {
  LoggedCluster c;
  c.kill(c.second);
  c.kill(c.third);
  c.run_seconds(4);
  c.start(c.second);
  c.run_seconds(6);
  INFO(c.log(c.first));
  CHECK(c.lines_with(c.first, "missing-member-ids=[") >= 2);
  CHECK(c.lines_with(c.first, "stepped down, because it could not reach a quorum") == 1);
  CHECK(c.lines_with(c.first, "handed its leadership") == 0);
  CHECK(c.unplanned(c.first) == 1);
}

TEST_CASE("delay log: a leader that was suspended logs that, and its late heartbeats") {
  LoggedCluster c;
  c[c.first].pause(true);
  c.world.run_for(std::chrono::milliseconds(500));
  c[c.first].pause(false);
  c.run_seconds(2);
  CHECK(c.lines_with(c.first, "failed to send out heartbeat on time") == 2);
  CHECK(c.lines_with(c.first, "on time; took too long") == 2);
  CHECK(c.lines_with(c.first, "did not run") == 0);
  c[c.first].pause(true);
  c.run_seconds(3);
  c[c.first].pause(false);
  c.run_seconds(3);
  CHECK(c.lines_with(c.first, "did not run for a while") == 1);
}

TEST_CASE("delay log: a heartbeat that a stall has delayed is not blamed on the disk") {
  LoggedCluster c;
  for (const std::string& name : c.names()) c[name].pause(true);
  c.run_seconds(3);
  c[c.first].pause(false);
  c.world.run_for(std::chrono::milliseconds(200));
  for (const std::string& name : {c.second, c.third}) c[name].pause(false);
  INFO(c.log(c.first));
  const auto late = c.lines_with(c.first, "warn: leader failed to send out heartbeat on time");
  CHECK(late > 0);
  CHECK(c.lines_with(c.first, "on time, because this member did not run") == late);
  CHECK(c.lines_with(c.first, "leader is overloaded likely from slow disk") == late);
}

TEST_CASE("delay log: reads that get no read index are logged with etcd's messages") {
  LoggedCluster c;
  c[c.first].pause(true);
  c[c.second].pause(true);
  c[c.third]->kv().linearizable_read_notify([](const Result<>&) {});
  c.run_seconds(9);
  INFO(c.log(c.third));
  CHECK(c.lines_with(c.third, "waiting for ReadIndex response took too long, retrying") == 1);
  CHECK(c.lines_with(c.third, "(local node might have slow network) timeout=7s reads=1") == 1);
  CHECK(c.lines_with(c.third, "reads=1 has-leader=false") == 1);
}
