#include "cluster_view.h"

#include <doctest/doctest.h>

#include "overviews.h"
#include "truss/common/visible_text.h"
#include "truss/top/json.h"
#include "truss/top/text.h"

namespace {

/// Three members, of which the first makes the view and the second leads.
struct ThreeMembers {
  ThreeMembers() {
    now.members = {{.id = "1", .name = "s1", .self = true},
                   {.id = "2", .name = "s2", .leader = true},
                   {.id = "3", .name = "s3"}};
    peers.reports = {
        {.id = "2", .status = {.state = "serving"}, .committed = 1500, .applied = 1500}};
  }
  void assemble(truss::top::Names names = truss::top::Names::kShown) {
    add_cluster(own, peers, names, now);
  }

  truss::ui::Overview now;
  truss::top::MemberReport own{.id = "1", .committed = 9000, .applied = 1400};
  truss::ui::PeerReports peers{.committed = 1400};
};

}  // namespace

TEST_CASE_FIXTURE(ThreeMembers, "a follower shows the lag of every member") {
  peers.reports[0].peers = {{.id = "3", .lag = 77}};
  assemble();
  CHECK(now.members[0].lag == 100);
  CHECK(now.members[1].lag == 0);  // Entries that were committed during the survey do not count.
  CHECK(now.members[2].lag == 77);
  CHECK(now.members[2].status.state == "not_responding");
}

TEST_CASE_FIXTURE(ThreeMembers, "the lag is unknown without a leader or without a report") {
  SUBCASE("no leader") { now.members[1].leader = false; }
  SUBCASE("no report") { peers.reports.clear(); }
  assemble();
  CHECK_FALSE(now.members[0].lag.has_value());
}

TEST_CASE_FIXTURE(ThreeMembers, "the role of an unreachable voter is unknown") {
  now.members[1].connected = now.members[2].connected = false;
  CHECK(report_of(now).members[0].role == "follower");
  CHECK(report_of(now).members[1].role == "unknown");
  CHECK(report_of(now).members[2].role == "unknown");
  now.members[2].learner = true;
  CHECK(report_of(now).members[2].role == "learner");
}

TEST_CASE_FIXTURE(ThreeMembers, "a restarted member learns from a peer when a third one failed") {
  now.members[2].connected = false;
  own.peers = {{.id = "3", .down = truss::top::Outage{500, false}}};
  peers.reports[0].peers = {{.id = "3", .down = truss::top::Outage{61, true}}};
  assemble();
  CHECK(truss::top::state_text(now.members[2].status) == "down since 1970-01-01 00:01:01");
}

TEST_CASE_FIXTURE(ThreeMembers, "the loads of the members are added, with or without names") {
  own.load = truss::ui::testing::calm_load();
  peers.reports[0].load = truss::ui::testing::loaded().load;
  peers.reports[0].load.minutes.resize(2);
  for (const auto names : {truss::top::Names::kShown, truss::top::Names::kHidden}) {
    assemble(names);
    CHECK(now.noisy.size() == 1);
    CHECK(now.load.minutes.size() == 60);
    CHECK(now.load.last_minute.total.writes == 2 * own.load.last_minute.total.writes);
    CHECK(now.load.last_minute.clients.size() == (names == truss::top::Names::kShown ? 3 : 0));
    for (const std::string& view : {page(now), truss::top::to_json(report_of(now))}) {
      for (const char* name :
           {"backup-job", "10.0.4.17", "grpc-go", "kube-apiserver", "/registry/"})
        CHECK((view.find(name) != std::string::npos) == (names == truss::top::Names::kShown));
    }
  }
}

TEST_CASE_FIXTURE(ThreeMembers, "the cluster's traffic is the sum of the members' rates") {
  own.load.last_minute = {10, {.requests = 1000}};
  peers.reports[0].load.last_minute = {70, {.requests = 70}};
  assemble();
  CHECK(now.traffic.requests == doctest::Approx(101));
}

TEST_CASE_FIXTURE(ThreeMembers, "a report of Truss 0.9.0 leaves the quota and the links unknown") {
  own.status.database_bytes = own.status.quota_bytes = 1;
  own.peers = {{.id = "2", .round_trip_seconds = 0.001}, {.id = "3", .round_trip_seconds = 0.001}};
  peers.reports[0].status.quota_bytes = 0;
  peers.reports.push_back(
      truss::top::parse_member_report(
          R"({"id":"3","software":"truss","state":"serving","databaseBytes":9,"peers":[{"id":"2"}]})")
          .value());
  assemble();
  CHECK(unknowns(now) == std::vector<std::string>{"the use of the quota on s3",
                                                  "the round-trip time from s2 to s3"});
}

TEST_CASE("prefixes are added up under their parent only if they have no place") {
  std::vector<truss::top::Prefix> prefixes = {{"/r/hot/", {.load = 700}},
                                              {"/web/a/", {.load = 50}}};
  for (std::uint64_t i = 0; i < 10; ++i)
    prefixes.push_back({"/r/" + std::to_string(i) + "/", {.load = 40 - i}});
  CHECK(fit_prefixes(prefixes, 11).back().prefix == "/r/8/");
  const auto four = fit_prefixes(prefixes, 4);
  REQUIRE(four.size() == 4);
  CHECK(four[0].prefix == "/r/hot/");
  CHECK(four[1].prefix == "/r/");
  CHECK(four[1].usage.load == 315);
  CHECK(four[2].prefix == "/web/a/");
  CHECK(four[3].prefix == "/r/0/");
}

TEST_CASE("a row says so if other rows have some of the keys of its prefix") {
  const std::vector<truss::top::Prefix> prefixes = {
      {"/r/hot/", {.load = 4}}, {"/r/", {.load = 3}}, {"/web/", {.load = 2}}, {"", {.load = 1}}};
  std::vector<std::string> names;
  for (const auto& row : truss::top::usage_rows(prefixes, {.load = 10}, 4))
    names.push_back(row.name);
  CHECK(names == std::vector<std::string>{"/r/hot/", "/r/ (other keys)", "/web/", "(no prefix)"});
  const std::vector<truss::top::Prefix> flat = {{"/app", {.load = 2}}, {"/apple/", {.load = 1}}};
  CHECK(truss::top::usage_rows(flat, {.load = 3}, 4).front().name == "/app");
}

TEST_CASE("a report survives JSON, and its text is inert afterwards") {
  const std::string json = truss::top::to_json(report_of(truss::ui::testing::troubled()));
  CHECK(truss::top::to_json(truss::top::parse_report(json).value()) == json);
  CHECK(json.find('<') == std::string::npos);
  const auto parsed = truss::top::parse_report(
      R"({"cluster":"\u001b[2J\u009b\u202e\u2066\u061cä","members":7,"later":[]})");
  CHECK(parsed.value().cluster == R"(\x1b[2J\u009b\u202e\u2066\u061cä)");
  CHECK(truss::visible_text("a\xff\r\n\x7f") == R"(a\xff\r\n\x7f)");
  for (const char* bad : {"", "[]", "{", "null"})
    CHECK_FALSE(truss::top::parse_report(bad).has_value());
}
