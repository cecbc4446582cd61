#include "history.h"

#include <doctest/doctest.h>

#include "round_trips.h"
#include "units.h"

using namespace truss;
using namespace truss::ui;
using namespace std::chrono_literals;

TEST_CASE("latencies are those between two samples, not since the start") {
  DurationCounts counts;
  for (int i = 0; i < 1000; ++i) counts.add(4s);
  const auto before = counts.sample();
  for (int i = 0; i < 99; ++i) counts.add(1500us);
  counts.add(100ms);
  const Latency recent = latency_between(before, counts.sample());
  CHECK(recent.count == 100);
  CHECK(recent.p50 > 0.001);
  CHECK(recent.p50 <= 0.002);
  CHECK(recent.p99 <= 0.002);
  CHECK(latency_between(before, before).count == 0);
}

TEST_CASE("the history gives rates, and forgets what is older than half an hour") {
  History history;
  for (std::uint64_t i = 0; i < 400; ++i) {
    history.add({.at = MonoTime(i * 10s), .writes = i * i * 10, .reads = i * 50});
  }
  const auto points = history.points();
  REQUIRE(points.size() == 180);
  CHECK(points.back().writes == doctest::Approx(399 * 399 - 398 * 398));
  CHECK(points.back().reads == doctest::Approx(5));
  CHECK(history.first().at == MonoTime(2190s));
}

TEST_CASE(
    "a request between two samples includes newer data, unless the last sample is very recent") {
  History history;
  history.add({.at = MonoTime(10s), .writes = 100});
  CHECK(history.with({.at = MonoTime(11s), .writes = 150}).points().back().writes ==
        doctest::Approx(50));
  history.add({.at = MonoTime(20s), .writes = 200});
  CHECK(history.with({.at = MonoTime(21s), .writes = 900}).now().writes == 200);
  CHECK(history.with({.at = MonoTime(25s), .writes = 900}).now().writes == 900);
  CHECK(history.now().writes == 200);
}

TEST_CASE("writes replayed from the WAL at startup do not count as load") {
  History history;
  history.add({.at = MonoTime(0s), .writes = 0, .starting = true});
  history.add({.at = MonoTime(1s), .writes = 90'000});
  history.add({.at = MonoTime(11s), .writes = 90'050});
  REQUIRE(history.points().size() == 1);
  CHECK(history.points().front().writes == doctest::Approx(5));
}

TEST_CASE("the round trip is the shorter of the two latest probes") {
  const raft::NodeId peer(2);
  DurationCounts counts;
  RoundTrips round_trips;
  MonoTime now(0s);
  const auto after_probe = [&](Duration took) {
    counts.add(took);
    cluster::PeerMetrics metrics;
    metrics.peer = peer;
    metrics.round_trips = counts.sample();
    for (int second = 0; second < 4; ++second) round_trips.observe(now += 1s, {metrics});
    return round_trips.latest(peer, now);
  };
  CHECK_FALSE(after_probe(2s).has_value());  // This probe waited for the peer to start.
  for (int i = 0; i < 100; ++i) after_probe(1ms);
  CHECK(after_probe(2s).value() == doctest::Approx(0.001));  // The peer may have been paused.
  CHECK(after_probe(600ms).value() == doctest::Approx(0.6));
  CHECK(after_probe(1ms).value() == doctest::Approx(0.001));
  CHECK_FALSE(round_trips.latest(peer, now + RoundTrips::kMaxAge).has_value());
  round_trips.observe(now, {});
  CHECK_FALSE(round_trips.latest(peer, now).has_value());
}

TEST_CASE("numbers have a unit and three significant digits") {
  CHECK(count_text(999) == "999");
  CHECK(count_text(1234567) == "1,234,567");
  CHECK(seconds_text(0.00027) == "270 us");
  CHECK(seconds_text(0.9999) == "1.00 s");
  CHECK(seconds_text(7140) == "119 min");
  CHECK(seconds_text(0.0137) == "13.7 ms");
  CHECK(seconds_text(14.06) == "14.1 s");
  CHECK(rate_text(0.25) == "0.2 /s");
  CHECK(rate_text(55673.4) == "55,673 /s");
  CHECK(plural(1, "entry", "entries") == "1 entry");
  CHECK(plural(2000, "entry", "entries") == "2,000 entries");
}
