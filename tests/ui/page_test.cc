#include <doctest/doctest.h>

#include "addresses.h"
#include "overviews.h"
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

TEST_CASE("a cluster that is well has nothing to report") {
  CHECK(findings(calm()).empty());
  CHECK(contains(page(calm()), "All is well"));
}

TEST_CASE("the worst news come first, each with what to do") {
  const auto found = findings(troubled());
  REQUIRE(found.size() >= 4);
  CHECK(found.front().weight == Finding::Weight::kStopped);
  CHECK(found.front().what == "Out of space: only reads and deletes are served");
  const std::string connected = "etcdctl --endpoints http://10.0.0.1:2379,http://10.0.0.2:2379 ";
  CHECK(found.front().commands == std::vector<std::string>{connected + "compact 5123456",
                                                           connected + "defrag",
                                                           connected + "alarm disarm"});
  for (std::size_t i = 1; i < found.size(); ++i) CHECK(found[i - 1].weight <= found[i].weight);
  for (const Finding& f : found) {
    CAPTURE(f.what);
    CHECK_FALSE(f.todo.empty());
  }
}

TEST_CASE("a disk that fills up is reported before puts are refused") {
  Overview now = calm();
  now.space.disk_low = true;
  CHECK(findings(now).at(0).weight == Finding::Weight::kDanger);
  CHECK(contains(page(now), "The disk is nearly full"));
  now.space.disk_full = true;
  CHECK(findings(now).at(0).weight == Finding::Weight::kStopped);
}

TEST_CASE("without a leader the page says why, and how many must run") {
  Overview now = calm();
  now.no_leader_reason = "It waits for votes.";
  for (auto& m : now.members) m.leader = false;
  const auto found = findings(now);
  REQUIRE_FALSE(found.empty());
  CHECK(found.front().what == "No leader: nobody can write");
  CHECK(found.front().why == "It waits for votes.");
  CHECK(contains(found.front().todo, "2 of 3 voters"));
}

TEST_CASE("a lost member is a danger when no further one may fail") {
  Overview now = calm();
  now.members[1].connected = false;
  REQUIRE(findings(now).size() == 1);
  CHECK(findings(now).front().weight == Finding::Weight::kDanger);
  now.members.push_back({.id = "4", .name = "s4"});
  now.members.push_back({.id = "5", .name = "s5"});
  CHECK(findings(now).front().weight == Finding::Weight::kNotice);
}

TEST_CASE("without a majority the page doesn't say that writes go on") {
  const auto found = findings(stuck());
  REQUIRE(found.size() >= 2);
  CHECK(found[0].what == "No leader: nobody can write");
  CHECK(found[1].why == "Without them there is no majority.");
}

TEST_CASE("without a majority the page names only commands that need none") {
  Overview now = stuck();
  now.alarms = {{AlarmKind::kNoSpace, "s2"}, {AlarmKind::kCorrupt, "s2"}};
  SUBCASE("no leader") {}
  SUBCASE("a leader that hasn't noticed yet") { now.no_leader_reason.clear(); }
  for (const Finding& f : findings(now)) {
    CHECK_FALSE(contains(f.todo, "best replaced"));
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

TEST_CASE("members and the leader are links where their pages can be told") {
  Overview now = calm();
  std::swap(now.members[0].leader, now.members[1].leader);
  now.members[2].clients = {"http://10.0.0.1:22379"};
  link_members(now, "http://10.0.0.1:2381", false);
  CHECK(contains(page(now), R"(<a href="http://10.0.0.2:2381/ui"><bdi>s2</bdi></a>)"));
  CHECK(contains(page(now), R"(<a href="http://10.0.0.2:2381/ui">the leader's page</a>)"));
  CHECK(now.members[2].page.empty());  // the same machine, so another port
  link_members(now, "http://localhost:2381", false);
  CHECK(now.members[1].page.empty());
  link_members(now, "http://10.0.0.1:2379", true);
  CHECK(now.members[2].page == "http://10.0.0.1:22379/ui");
}

TEST_CASE("long names that differ at their ends stay apart") {
  const Overview now = stuck();
  const std::string html = page(now);
  for (const char* const end : {"svc-0</bdi>", "svc-1</bdi>", "svc-2</bdi>", "svc-3</bdi>"}) {
    CAPTURE(end);
    CHECK(contains(html, end));
  }
  CHECK(shortened("abc", 3) == "abc");
  CHECK(shortened("abcdef", 4) == "ab…ef");
  CHECK(shortened("ääää", 6) == "ä…ä");  // whole characters alone
}

TEST_CASE("names and keys of users stay text") {
  const std::string html = page(troubled());
  CHECK_FALSE(contains(html, "<script"));
  CHECK_FALSE(contains(html, "<img"));
  CHECK(contains(html, "&lt;script&gt;alert(1)&lt;/script&gt;\\x01\\xff\\xe2\\x80\\xae evil"));
  CHECK(contains(html, "&#34;&gt;&lt;img src=x onerror=alert(1)&gt;&amp;amp;&#39;/"));
}

TEST_CASE("the page asks for nothing outside") {
  const std::string html = page(troubled());
  for (const char* word : {"src=", "href=", "url(", "@import", "<link", "<form", "<iframe"}) {
    CAPTURE(word);
    // what users wrote is there, too, but as text
    CHECK(html.find(word) == html.find(std::string(word) + "x onerror"));
  }
}

TEST_CASE("an empty cluster, a name of a megabyte, and numbers at their ends make a page") {
  CHECK(page({}).size() < 20'000);
  Overview now = calm();
  now.members[1].name = std::string(1'000'000, '<');
  now.space = {~0ULL, ~0ULL, 1, ~0ULL, 0, -1, false, {{"", ~0ULL, 0}}};
  CHECK(page(now).size() < 50'000);
}
