#include <doctest/doctest.h>

#include "addresses.h"
#include "overviews.h"
#include "truss/common/visible_text.h"
#include "units.h"

using namespace truss::ui;
using truss::ui::testing::calm;
using truss::ui::testing::stuck;
using truss::ui::testing::troubled;

namespace {

bool contains(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

}  // namespace

TEST_CASE("a healthy cluster has no findings") {
  CHECK(findings(calm()).empty());
  CHECK(contains(page(calm()), "No problems found"));
}

TEST_CASE("the most severe findings come first, each with advice") {
  const auto found = findings(troubled());
  REQUIRE(found.size() >= 4);
  CHECK(found.front().severity == Finding::Severity::kStopped);
  CHECK(found.front().what ==
        "Out of space (NOSPACE alarm): the cluster accepts only reads and deletes");
  const std::string connected = "etcdctl --endpoints http://10.0.0.1:2379,http://10.0.0.2:2379 ";
  CHECK(found.front().commands.back() == connected + "alarm disarm");
  for (std::size_t i = 1; i < found.size(); ++i) CHECK(found[i - 1].severity <= found[i].severity);
  for (const Finding& f : found) {
    CAPTURE(f.what);
    CHECK_FALSE(f.advice.empty());
  }
}

TEST_CASE("a disk that fills up is reported before puts are rejected") {
  Overview now = calm();
  now.space.disk_low = true;
  CHECK(findings(now).at(0).severity == Finding::Severity::kDanger);
  CHECK(contains(page(now), "The disk is nearly full"));
  now.space.disk_full = true;
  CHECK(findings(now).at(0).severity == Finding::Severity::kStopped);
}

TEST_CASE("each file with expiring certificates has one finding, whatever its uses") {
  using std::chrono::days;
  const truss::net::CertificateTime issued{days(20'000)};
  Overview now = calm();
  for (const char* use : {"client_ca", "peer_ca"}) {
    for (const int lifetime : {365, 366, 3650}) {
      now.certificates.push_back(
          {use, "<b>ca.pem", "CN=<i>", "01", issued, issued + days(lifetime)});
    }
  }
  now.wall_time = issued + days(300);
  CHECK(findings(now).empty());
  now.wall_time = issued + days(345);
  REQUIRE(findings(now).size() == 1);
  CHECK(findings(now)[0].severity == Finding::Severity::kNotice);
  CHECK(contains(page(now), "A certificate expires in 20 days: &lt;b&gt;ca.pem"));
  CHECK(contains(page(now), "CN=&lt;i&gt;"));
  CHECK(contains(page(now), "The file has 1 more certificate to replace."));
  now.wall_time = issued + days(365);
  CHECK(findings(now).at(0).severity == Finding::Severity::kDanger);
  CHECK(contains(page(now), "A certificate has expired"));
}

TEST_CASE("without a leader the page says why, and how many must run") {
  Overview now = calm();
  now.no_leader_reason = "It waits for votes.";
  for (auto& m : now.members) m.leader = false;
  const auto found = findings(now);
  REQUIRE_FALSE(found.empty());
  CHECK(found.front().what == "No leader: the cluster cannot accept writes");
  CHECK(found.front().why == "It waits for votes.");
  CHECK(contains(found.front().advice, "2 of 3 voting members"));
}

TEST_CASE("a lost member is a danger when one more failure would lose quorum") {
  Overview now = calm();
  now.members[1].connected = false;
  REQUIRE(findings(now).size() == 1);
  CHECK(findings(now).front().severity == Finding::Severity::kDanger);
  now.members.push_back({.id = "4", .name = "s4"});
  now.members.push_back({.id = "5", .name = "s5"});
  CHECK(findings(now).front().severity == Finding::Severity::kNotice);
}

TEST_CASE("without a quorum the page does not claim that writes are accepted") {
  const auto found = findings(stuck());
  REQUIRE(found.size() >= 3);
  CHECK(found[0].what == "No leader: the cluster cannot accept writes");
  CHECK(found[2].why == "The remaining members do not form a quorum.");
}

TEST_CASE("without a quorum the page suggests only commands that work without one") {
  Overview now = stuck();
  now.alarms = {{AlarmKind::kNoSpace, "s2"}, {AlarmKind::kCorrupt, "s2"}};
  SUBCASE("no leader") {}
  SUBCASE("a leader that hasn't noticed yet") { now.no_leader_reason.clear(); }
  for (const Finding& f : findings(now)) {
    CHECK_FALSE(contains(f.advice, "Replace a member"));
    for (const std::string& command : f.commands) {
      CAPTURE(command);
      CHECK((command.starts_with("peerbench") || command.ends_with(" endpoint status -w table")));
    }
  }
}

TEST_CASE("addresses stay one word of a command, and never become markup") {
  Overview now = calm();
  now.members[1].peers = {"http://a';reboot;:1"};
  CHECK(network_doctor(now) == R"(peerbench doctor --peers 'http://a'\'';reboot;:1')");
  now.members[1].page = "javascript:alert(1)";
  now.members[2].page = "http://a\"onclick=\"x:1/ui";
  CHECK_FALSE(contains(page(now), "<a "));
}

TEST_CASE("a member is a link only if it reports a page that the visitor can reach") {
  const auto link = [](std::vector<std::string> client_pages,
                       std::vector<std::string> metrics_pages, bool on_client_url,
                       const std::string& peer_url = "http://10.1.0.2:2380") {
    Overview now = calm();
    now.members[1].peers = {peer_url};
    now.members[1].client_pages = std::move(client_pages);
    now.members[1].metrics_pages = std::move(metrics_pages);
    link_members(now, on_client_url);
    CHECK(contains(page(now), "<a href") == !now.members[1].page.empty());
    return now.members[1].page;
  };
  CHECK(link({}, {}, true).empty());  // etcd reports no page
  CHECK(link({"https://b:2379"}, {"http://b:9"}, true) == "https://b:2379/ui");
  CHECK(link({"https://b:2379"}, {"http://b:9"}, false) == "http://b:9/ui");
  CHECK(link({}, {"http://0.0.0.0:9"}, true) == "http://10.0.0.2:9/ui");
  CHECK(link({}, {"unix://metrics:0", "http://[::]:9"}, false) == "http://10.0.0.2:9/ui");
  CHECK(link({}, {"http://127.0.0.1:9"}, false).empty());
  CHECK(link({}, {"http://127.0.0.1:9"}, false, "http://localhost:2380") ==
        "http://127.0.0.1:9/ui");
}

TEST_CASE("a noisy client comes before the slow disk that it causes") {
  Overview now = truss::ui::testing::loaded();
  now.log_sync = {1000, 0.012, 0.083};
  const auto found = findings(now);
  REQUIRE(found.size() == 2);
  CHECK(found[0].what ==
        "Noisy client: certificate backup-job at 10.0.4.17 (grpc-go/1.71.0) received 2.7 GiB in "
        "the last minute, mostly for /registry/pods/");
  CHECK(found[0].commands.at(0).starts_with("peerbench top --endpoints http://10.0.0.1:2379,"));
}

TEST_CASE("the local fault of another member is a finding") {
  Overview now = calm();
  now.members[1].status.state = "not_serving";
  now.members[1].status.faults = "full disk";
  CHECK(findings(now).at(0).what == "Member s2 is turning clients away");
}

TEST_CASE("long names that differ at their ends remain distinguishable") {
  const Overview now = stuck();
  const std::string html = page(now);
  for (const char* const end : {"svc-0</bdi>", "svc-1</bdi>", "svc-2</bdi>", "svc-3</bdi>"}) {
    CAPTURE(end);
    CHECK(contains(html, end));
  }
  CHECK(shortened("abc", 3) == "abc");
  CHECK(shortened("abcdef", 4) == "ab…ef");
  CHECK(shortened("ääää", 6) == "ä…ä");  // never splits a character
}

TEST_CASE("user-supplied names and keys are escaped") {
  const std::string html = page(troubled());
  CHECK(html.find("<script") == html.rfind("<script"));  // the page's own script
  CHECK_FALSE(contains(html, "<img"));
  CHECK(contains(html, "&lt;script&gt;alert(1)&lt;/script&gt;\\x01\\xff\\u202e evil"));
  CHECK(contains(html, "&#34;&gt;&lt;img src=x onerror=alert(1)&gt;&amp;amp;&#39;/"));
}

TEST_CASE("the title names the member, as text") {
  Overview now = calm();
  now.self = "</title>";
  CHECK(contains(page(now), "<title>&lt;/title&gt; · Truss</title>"));
}

TEST_CASE("a Persian key keeps its spelling and the order of its segments") {
  const std::string word = "\u0645\u06cc\u200c\u0631\u0648\u0645";
  Overview now = calm();
  now.load.last_minute.prefixes[0].prefix = "/" + word + "/\u0646/";
  CHECK(contains(page(now), "<bdi>/<bdi>" + word + "</bdi>/<bdi>\u0646</bdi>/</bdi>"));
  // Anywhere else, the non-joiner would hide the difference between two keys.
  CHECK(truss::visible_text("a\u200c\u0646\u200cz\u0646\u200c") ==
        "a\\u200c\u0646\\u200cz\u0646\\u200c");
  CHECK(truss::visible_text("\u0646a\u200c\u0646\u200c\u200c\u0646") ==
        "\u0646a\\u200c\u0646\\u200c\\u200c\u0646");
}

TEST_CASE("a learner that has never started is labeled as a learner") {
  CHECK(contains(page(stuck()), "learner<br><b>▲ unreachable</b>"));
}

TEST_CASE("the load that no row lists has a row of its own") {
  Overview now = calm();
  CHECK_FALSE(contains(page(now), "(not listed"));
  now.load.last_minute.prefixes.pop_back();
  CHECK(contains(page(now), "(not listed, or without a key)</bdi><td class=num><bdi>42%"));
}

TEST_CASE("the page loads no external resources") {
  const std::string html = page(troubled());
  for (const char* word : {"src=", "href=", "url(", "@import", "<link", "<form", "<iframe"}) {
    CAPTURE(word);
    // User-supplied data contains these words too, but only as escaped text.
    CHECK(html.find(word) == html.find(std::string(word) + "x onerror"));
  }
}

TEST_CASE("the page renders for an empty cluster, a 1 MB name and extreme numbers") {
  CHECK(page({}).size() < 20'000);
  Overview now = calm();
  now.members[1].name = std::string(1'000'000, '<');
  now.space = {~0ULL, ~0ULL, 1, ~0ULL, 0, -1, false};
  CHECK(page(now).size() < 50'000);
}

TEST_CASE("the page shows no figure that the member has not measured") {
  Overview now = calm();
  CHECK(contains(page(now), "spent on the"));
  now.points.clear();
  for (Member& member : now.members) member.round_trips.clear();
  const std::string html = page(now);
  CHECK(contains(html, "<bdi>–</bdi></span> writes"));
  CHECK_FALSE(contains(html, "spent on the"));
  CHECK_FALSE(contains(html, "last 30 minutes"));
}

TEST_CASE("the heading names Truss, and not the etcd release that it is compatible with") {
  const std::string html = page(calm());
  const std::string heading =
      html.substr(html.find("<header>"), html.find("</header>") - html.find("<header>"));
  CHECK(contains(heading, "Truss "));
  CHECK_FALSE(contains(heading, "etcd 3"));
}

TEST_CASE("a percentile above the histogram's last bucket is shown as a lower bound") {
  Overview now = calm();
  now.commit = {100, 0.001, 8.192, true};
  CHECK(contains(page(now), "at least 8.19 s"));
}
