#include <doctest/doctest.h>

#include "top_view.h"
#include "truss/common/join.h"
#include "truss/peertool/screen.h"

TEST_CASE("top shows the noisy client, every member, and only the columns that have figures") {
  namespace top = truss::top;
  const top::Usage usage{.requests = 1200, .bytes_out = 3 << 20, .load = 9};
  top::Report report{.cluster = "c1", .reported_by = "s1", .noisy = {{.summary = "user a"}}};
  report.members = {{"1", "s1", "leader", 0, {"truss", "0.5.0", "3.6.14", "serving", "", 2048, 20}},
                    {"2", "s2", "learner", {}, {.down = top::Outage{60, true}}}};
  report.load.last_minute = {
      60, usage, {{{.user = "a"}, usage}, {{.user = "b"}, {}}}, {{"/p/", usage}}};
  CHECK(truss::peerbench::render_top(report, {.rows = 1}) ==
        R"(Cluster c1 at 1970-01-01 00:00:00 UTC, as seen by s1
Noisy client: user a

Member  Role     Software                   Database  Lag  Requests  p99  State
s1      leader   Truss 0.5.0 (etcd 3.6.14)  2.0 KiB   0    20 /s     -    serving
s2      learner  -                          -         -    -         -    down since 1970-01-01 00:01:00 (its clients are not counted)

Totals of the last 60 seconds: 1,200 requests, 0 failed, 0 B in, 3.0 MiB out

Load  Requests      Out  Client
100%     1,200  3.0 MiB  user a

Load  Requests      Out  Prefix
100%     1,200  3.0 MiB  /p/
)");
}

TEST_CASE("top drops columns and shortens names to fit a narrow terminal") {
  namespace top = truss::top;
  top::Usage usage;
  for (const top::UsageField& field : top::kUsageFields) usage.*field.value = 1'234'567;
  top::Report report{.cluster = "cdf818194e3a8c32", .reported_by = "control-plane-1"};
  for (const char* name : {"control-plane-1", "control-plane-2", "control-plane-3"})
    report.members.push_back(
        {name, name, "leader", 0, {"truss", "0.8.0", "3.6.18", "serving", "", 2048, 2000, 0.01}});
  const top::Client client{
      {.user = "kube-apiserver", .address = "10.0.0.7", .user_agent = "grpc-go/1.71.0"}, usage};
  report.load.last_minute = {60, usage, std::vector(9, client)};
  for (const char* name : {"pods", "nodes", "leases", "events"})
    report.load.last_minute.prefixes.push_back({"/registry/" + std::string(name) + "/", usage});
  const std::string text = truss::peerbench::render_top(report, {.rows = 4, .columns = 80});
  CAPTURE(text);
  const std::vector<std::string> lines = truss::split(text, '\n');
  CHECK(lines.size() <= 24);
  for (const std::string& line : lines)
    CHECK(line.size() <= (line.find("…") == std::string::npos ? 80 : 82));
  for (const char* part :
       {"control-plane-3  leader", "p99", "serving", "user kube-apiserver", "/registry/pods/"})
    CHECK(text.find(part) != std::string::npos);
}

TEST_CASE("top ranks the share of the load that its rows do not list") {
  truss::top::Report report;
  report.load.last_minute = {
      60, {.open_watches = 7, .load = 100}, {}, {{"/a/", {.load = 2}}, {"/b/", {.load = 1}}}};
  CHECK(truss::peerbench::render_top(report, {.rows = 1})
            .ends_with(" 98%  (not listed, or without a key)\n  2%  /a/\n"));
}

TEST_CASE("top keeps its figures and whole tables on the screen while members are down") {
  namespace top = truss::top;
  using truss::tool::Format;
  const top::Usage usage{.requests = 1200, .load = 9};
  const std::string name = "ip-10-0-141-201.eu-central-1.compute.internal";
  top::Report report{.cluster = "cdf818194e3a8c32", .reported_by = name};
  const top::MemberStatus up{"truss", "0.8.0", "3.6.18", "serving", "", 2048, 2000, 0.01};
  const top::Member down{"2", name, "unknown", {}, {.down = top::Outage{60, false}}};
  report.members = {{"1", name, "follower", {}, up}, down, down};
  report.load.last_minute = {60, usage, std::vector(9, top::Client{{.user = "a"}, usage}),
                             std::vector(9, top::Prefix{"/pods/", usage})};
  for (const Format format : {Format::kText, Format::kTable}) {
    for (std::size_t height = 18; height < 36; ++height) {
      const std::string text =
          truss::peerbench::fit_to_screen(report, {.format = format, .columns = 80}, height);
      CAPTURE(text);
      const auto has = [&](const char* part) { return text.find(part) != std::string::npos; };
      CHECK(truss::peertool::line_count(text) < height);
      CHECK(has("down at least since"));
      CHECK(has("Prefix") == has("/pods/"));
      if (height >= 24) CHECK((has("user a") && has("/pods/")));
      if (format == Format::kText) CHECK((has("2.0 KiB") && has("2,000 /s")));
    }
  }
}

TEST_CASE("a repainted screen never scrolls, and line wrapping is on again afterwards") {
  CHECK(truss::peerbench::repaint("a\nb\nc\n", 3) ==
        "\x1b[H\x1b[?7l\x1b[2Ka\n\x1b[2Kb\n\x1b[?7h\x1b[J");
}

TEST_CASE("top names the endpoints that its report does not account for") {
  truss::top::Report report{.cluster = "c1", .reported_by = "s1"};
  report.members = {{"1", "s1", "leader", 0, {.state = "serving"}},
                    {"2", "s2", "follower", {}, {.state = "unreachable"}}};
  const auto warning = [&](const truss::peerbench::EndpointIdentity& identity) {
    return truss::peerbench::endpoint_warning(report, "b:2379", identity);
  };
  CHECK(warning({"c1", "1", "1"}).empty());
  CHECK(warning({"c2", "1", "1"}).starts_with("Separate cluster: b:2379 belongs to cluster c2"));
  CHECK(warning({"c1", "3", "3"}).starts_with("Separate cluster: b:2379 has the same cluster ID"));
  CHECK(warning({"c1", "2", "2"}) ==
        "Split cluster: b:2379 responds, but s1 cannot reach it. It is a leader.");
}
