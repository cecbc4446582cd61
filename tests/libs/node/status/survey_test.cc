#include "survey.h"

#include <doctest/doctest.h>

#include "truss/top/json.h"

namespace {

/// Responds to the URLs in `responses`, and fails to connect to all others.
struct FakePeers {
  std::vector<truss::top::MemberReport> run() {
    std::vector<truss::top::MemberReport> out;
    int calls = 0;
    survey.run({{"b", {"http://dead", "http://peer"}, {"unix://socket:0", "http://client"}}},
               [&](auto reports) {
                 out = std::move(reports);
                 ++calls;
               });
    CHECK(calls == 1);
    return out;
  }
  void fetch(const truss::net::HttpCall& call, truss::net::HttpClient::Done done) {
    ++requests[call.url];
    if (!responses.contains(call.url))
      return done(truss::fail(truss::Code::kUnavailable, "refused"));
    done(responses[call.url]);
  }
  void act_as_etcd(const std::string& id) {
    responses["http://peer/members/report"] = {404, {}, ""};
    responses["http://peer/version"] = {
        200, {}, R"({"etcdserver":"3.6.14","etcdcluster":"3.6.0"})"};
    responses["http://client/metrics"] = {
        200,
        {},
        "#\netcd_mvcc_db_total_size_in_bytes 2.048e+06\netcd_server_id{server_id=\"" + id +
            "\"} 1\n"};
  }

  struct StoppedClock final : truss::Clock {
    truss::MonoTime now() const override { return {}; }
    truss::WallTime wall() const override { return {}; }
  } clock;
  std::map<std::string, truss::net::HttpResponse> responses;
  std::map<std::string, int> requests;
  truss::ui::Survey survey{clock, "c", std::bind_front(&FakePeers::fetch, this)};
};

}  // namespace

TEST_CASE_FIXTURE(FakePeers, "a survey accepts only the report of the member that it asked") {
  CHECK(run().empty());
  truss::top::MemberReport report{.id = "b", .status = {.state = "serving"}};
  responses["http://peer/members/report"] = {200, {}, truss::top::to_json(report)};
  CHECK(run().at(0).status.state == "serving");
  report.id = "another";
  responses["http://peer/members/report"].body = truss::top::to_json(report);
  CHECK(run().empty());
  responses["http://peer/members/report"].body = "{";
  CHECK(run().empty());
}

TEST_CASE_FIXTURE(FakePeers, "a survey makes a report for an etcd member") {
  act_as_etcd("b");
  const truss::top::MemberStatus status = run().at(0).status;
  CHECK(status.software == "etcd");
  CHECK(status.etcd_version == "3.6.14");
  CHECK(status.database_bytes == 2'048'000);
  CHECK_FALSE(status.quota_bytes.has_value());
  responses["http://client/metrics"].body += "etcd_server_quota_backend_bytes 4e+06\n";
  CHECK(run().at(0).status.quota_bytes == 4'000'000);
}

TEST_CASE_FIXTURE(FakePeers, "the metrics of another member are ignored and not requested again") {
  act_as_etcd("another");
  CHECK_FALSE(run().at(0).status.database_bytes.has_value());
  run();
  CHECK(requests["http://client/metrics"] == 1);
}

TEST_CASE_FIXTURE(FakePeers, "a survey stays with the peer URL that works") {
  act_as_etcd("b");
  for (int i = 0; i < 3; ++i) CHECK(run().size() == 1);
  CHECK(requests["http://dead/members/report"] == 1);
  responses.clear();
  const truss::top::MemberReport report{.id = "b", .status = {.state = "serving"}};
  responses["http://dead/members/report"] = {200, {}, truss::top::to_json(report)};
  for (int i = 0; i < 3; ++i) CHECK(run().size() == 1);
  CHECK(requests["http://peer/members/report"] == 4);
}
