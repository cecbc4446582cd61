#include "events.h"

#include <doctest/doctest.h>

namespace {

using truss::ui::EventLog;
using truss::ui::Observation;
using Texts = std::vector<std::string>;

Observation two_members() {
  return {.time = 100,
          .self = "s1",
          .leader = "s1",
          .term = 2,
          .members = {{"1", {"s1"}}, {"2", {"s2"}}}};
}

Texts texts_of(const std::vector<truss::top::Event>& events) {
  Texts out;
  for (const auto& event : events) out.push_back(event.text);
  return out;
}

/// Returns the events that `now` adds.
Texts news(EventLog& log, const Observation& now) {
  const auto known = static_cast<std::ptrdiff_t>(log.events().size());
  log.observe(now);
  const Texts all = texts_of(log.events());
  return {all.begin() + known, all.end()};
}

}  // namespace

TEST_CASE("each change becomes one event") {
  EventLog log;
  Observation now = two_members();
  CHECK(news(log, now) == Texts{"s1 started.", "s1 is the leader in term 2."});
  CHECK(news(log, now).empty());
  now.leader.clear();
  now.term = 3;
  CHECK(news(log, now) == Texts{"s1 lost its leader."});
  now.leader = "s2";
  CHECK(news(log, now) == Texts{"s2 became the leader in term 3."});
  now.members["3"] = {"s3", true};
  CHECK(news(log, now) == Texts{"s3 was added as a learner."});
  now.members["3"].learner = false;
  CHECK(news(log, now) == Texts{"s3 was promoted to a voting member."});
  now.members.erase("3");
  now.alarms = {"NOSPACE alarm of s2"};
  CHECK(news(log, now) == Texts{"s3 was removed.", "The NOSPACE alarm of s2 was raised."});
  now.faults = {{"disk_full", "full disk"}};
  now.turns_clients_away = true;
  CHECK(news(log, now) ==
        Texts{"s1 has a local fault: full disk.", "s1 began to turn clients away."});
  now.last_repair = 99;
  CHECK(news(log, now) == Texts{"s1 repaired its database or WAL."});
}

TEST_CASE("changes that a starting member replays are no events") {
  EventLog log;
  Observation now = two_members();
  now.starting = true;
  log.observe(now);
  now.members["3"] = {"s3"};
  now.starting = false;
  CHECK(news(log, now) == Texts{"s1 is the leader in term 2."});
}

TEST_CASE("an outage keeps its start, which is exact only if it was observed") {
  EventLog log;
  Observation now = two_members();
  const auto observe = [&](bool connected) {
    now.members["2"].connected = connected;
    ++now.time;
    log.observe(now);
    return log.outage("2");
  };
  CHECK_FALSE(observe(false).value().exact);
  CHECK_FALSE(observe(true).has_value());
  CHECK(observe(false).value().exact);
  CHECK(observe(false).value().since == 103);
  for (int i = 0; i < 500; ++i) observe(i % 2 == 0);
  CHECK(log.events().size() == EventLog::kMaxEvents);
  CHECK(log.events().back().time == now.time);
}

TEST_CASE("a restarted member shows earlier events, and each event once") {
  const truss::top::MemberReport own{.started = 50,
                                     .events = {{50, "start", "a"}, {60, "election", "b"}}};
  const truss::top::MemberReport other{
      .started = 1, .events = {{20, "alarm", "c"}, {60, "election", "b"}, {70, "fault", "d"}}};
  const truss::top::MemberReport younger{.started = 5, .events = {{20, "alarm", "c"}}};
  CHECK(texts_of(truss::ui::merge_events(own, {younger, other})) == Texts{"d", "b", "a", "c"});
}
