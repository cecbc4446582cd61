#include <doctest/doctest.h>

#include <algorithm>

#include "overviews.h"

namespace {

/// The members are s1, which leads and makes the page, s2, and the etcd member s3.
struct CalmCluster {
  void set_link(std::size_t from, std::size_t to, double seconds) {
    now.members.at(from).round_trips[now.members.at(to).id] = seconds;
  }
  truss::ui::Finding only_finding() const {
    const auto found = findings(now);
    REQUIRE(found.size() == 1);
    return found.front();
  }
  std::vector<std::string> commands() const {
    std::vector<std::string> out;
    for (const auto& found : findings(now))
      out.insert(out.end(), found.commands.begin(), found.commands.end());
    return out;
  }

  truss::ui::Overview now = truss::ui::testing::calm();
};

}  // namespace

TEST_CASE_FIXTURE(CalmCluster, "one finding names every member that is near its quota") {
  now.members[1].status.database_bytes = 1'940'000'000;
  CHECK(only_finding().what == "The database is near its quota on s2 (90%)");
  now.members[2].status.quota_bytes = 1'200'000'000;
  CHECK(only_finding().what == "The database is near its quota on s2 (90%), s3 (122%)");
}

TEST_CASE_FIXTURE(CalmCluster, "the summary says what it cannot check on an etcd member") {
  CHECK(unknowns(now) ==
        std::vector<std::string>{"the use of the quota on s3", "local faults of s3"});
}

TEST_CASE_FIXTURE(CalmCluster, "the commands that free space appear once, and hold no revision") {
  using truss::ui::AlarmKind;
  now.alarms = {
      {AlarmKind::kNoSpace, "s3"}, {AlarmKind::kNoSpace, "s1"}, {AlarmKind::kNoSpace, "s2"}};
  now.members[0].status.database_bytes = 2'147'483'648;
  CHECK(only_finding().why.ends_with("on s1, s2, s3."));
  const std::vector<std::string> first = commands();
  CHECK(first.size() == 3);
  now.space.disk_low = true;
  ++now.space.revision;
  CHECK(commands() == first);
  now.alarms.clear();
  CHECK(commands() == std::vector<std::string>{first.at(0), first.at(1)});
}

TEST_CASE_FIXTURE(CalmCluster, "a full file of free pages needs no compaction") {
  now.members[0].status.database_bytes = now.space.file_bytes = 2'000'000'000;
  now.space.used_bytes = 1000;
  REQUIRE(commands().size() == 1);
  CHECK(commands()[0].ends_with(" defrag --command-timeout 10m"));
}

TEST_CASE_FIXTURE(CalmCluster, "a member that does not respond is a finding, and no endpoint") {
  now.members[1].status = {.state = "not_responding"};
  CHECK(only_finding().what == "Members that do not respond: s2");
  now.alarms = {{truss::ui::AlarmKind::kNoSpace, "s1"}};
  CHECK(commands().at(0).find("10.0.0.2") == std::string::npos);
  CHECK(findings(now).at(0).advice.find("do not respond (s2)") != std::string::npos);
}

TEST_CASE_FIXTURE(CalmCluster,
                  "the leadership moves away from a link that is too slow for the survey") {
  set_link(0, 1, 1.7);
  set_link(0, 2, 1.7);
  set_link(1, 0, 1.7);
  now.members[0].self = false;
  now.members[1].self = true;
  now.members[0].status = {.state = "not_responding"};
  now.members[0].round_trips.clear();
  set_link(2, 0, 1.7);
  CHECK(commands().at(0).ends_with(" move-leader 91bc3c398fb3c146"));
}

TEST_CASE_FIXTURE(CalmCluster, "the leadership never moves to a member that does not respond") {
  set_link(0, 1, 1.7);
  set_link(0, 2, 1.7);
  now.members[1].status = {.state = "not_responding"};
  for (const std::string& command : commands())
    CHECK_FALSE(command.ends_with(" move-leader 91bc3c398fb3c146"));
}

TEST_CASE_FIXTURE(CalmCluster, "a probe that is too fast to explain a missed survey is ignored") {
  set_link(0, 1, 0.3);
  now.members[1].status = {.state = "not_responding"};
  CHECK(only_finding().what == "Members that do not respond: s2");
}

TEST_CASE_FIXTURE(CalmCluster, "a very slow link is a possible cause of a missed survey") {
  now.members[1].status = {.state = "not_responding"};
  CHECK(only_finding().why.find("very slow network link") != std::string::npos);
}

TEST_CASE_FIXTURE(CalmCluster, "another member without a leader is a finding") {
  now.members[1].status.state = "no_leader";
  CHECK(only_finding().what == "Members that have no leader: s2");
}

TEST_CASE_FIXTURE(CalmCluster, "a slow link between two other members is a finding") {
  set_link(1, 2, 0.6);
  CHECK(only_finding().what == "Slow network links: s2 to s3 (600 ms)");
  CHECK(only_finding().severity == truss::ui::Finding::Severity::kNotice);
}

TEST_CASE_FIXTURE(CalmCluster,
                  "the leadership should move only if another member has a fast quorum") {
  const auto moves = [&] { return commands().at(0).find("move-leader") != std::string::npos; };
  set_link(1, 0, 0.6);
  CHECK_FALSE(moves());
  set_link(0, 2, 0.6);
  CHECK(commands().at(0) ==
        "etcdctl --endpoints http://10.0.0.1:2379 move-leader 91bc3c398fb3c146");
  set_link(1, 2, 0.6);
  CHECK_FALSE(moves());
}
