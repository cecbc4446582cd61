#include "truss/peertool/compare.h"

#include <doctest/doctest.h>

#include <map>
#include <tuple>

#include "truss/common/random.h"

using namespace truss;
using namespace truss::peertool;

namespace {

Report make_report(std::int64_t centre_ns, std::uint64_t seed, std::size_t n) {
  SeededRandom random(seed);
  std::vector<measure::Histogram> batches(n);
  for (auto& batch : batches) {
    for (int i = 0; i < 200; ++i) {
      batch.add(centre_ns + static_cast<std::int64_t>(random.below(50'000)));
    }
  }
  Report out;
  out.kind = "channels";
  out.series.push_back(series("message latency", "one way", batches, nullptr));
  return out;
}

/// Each is made once.
Report report(std::int64_t centre_ns, std::uint64_t seed, std::size_t n = 20) {
  static std::map<std::tuple<std::int64_t, std::uint64_t, std::size_t>, Report> made;
  const auto [at, is_new] = made.try_emplace({centre_ns, seed, n});
  if (is_new) at->second = make_report(centre_ns, seed, n);
  return at->second;
}

}  // namespace

TEST_CASE("two runs alike are the same; a slower one is told, and a quicker one") {
  const Report base = report(1'000'000, 1);
  const auto same = compare(base, report(1'000'000, 2));
  REQUIRE(same.has_value());
  REQUIRE(same->differences.size() == 3);
  for (const Difference& d : same->differences) CHECK(d.verdict == Change::kSame);
  CHECK_FALSE(any_slower(*same));

  const auto slower = compare(base, report(1'300'000, 3));
  CHECK(any_slower(*slower));
  CHECK(slower->differences[0].ratio == doctest::Approx(1.29).epsilon(0.02));
  CHECK(slower->differences[0].ratio_95.low > 1.2);
  CHECK(compare(report(1'300'000, 3), base)->differences[0].verdict == Change::kFaster);
}

TEST_CASE("what is less than 5 % is no difference, however clear") {
  const auto near = compare(report(1'000'000, 1), report(1'030'000, 2));
  CHECK(near->differences[0].verdict == Change::kSame);
}

TEST_CASE("a run that wasn't steady cannot show a small difference") {
  Report unsteady = report(1'300'000, 3);
  unsteady.series[0].steady = false;
  const auto c = compare(report(1'000'000, 1), unsteady);
  REQUIRE(c.has_value());
  for (const Difference& d : c->differences) CHECK(d.verdict == Change::kUncertain);
  CHECK_FALSE(any_slower(*c));
}

TEST_CASE("a comparison is incomplete if the later run lost a measurement or had a new problem") {
  Report earlier = report(1'000'000, 1);
  earlier.series.push_back(earlier.series[0]);
  earlier.series[1].name = "second";
  CHECK_FALSE(compare(earlier, earlier)->incomplete);
  Report later = earlier;
  later.series[1].latency.count = 0;
  CHECK(compare(earlier, later)->incomplete);
  later = earlier;
  later.problems.emplace_back("3 requests failed");
  CHECK(compare(earlier, later)->incomplete);
  CHECK_FALSE(compare(later, earlier)->incomplete);
}

TEST_CASE("few batches, other kinds and other distributions are not compared") {
  CHECK(compare(report(1'000'000, 1, 2), report(2'000'000, 2, 2))->differences[0].verdict ==
        Change::kTooFew);
  Report other = report(1'000'000, 1);
  other.kind = "heartbeat";
  CHECK(compare(report(1'000'000, 1), other).error().code == Code::kFailedPrecondition);
  Report renamed = report(1'000'000, 1);
  renamed.series[0].name = "else";
  CHECK(compare(report(1'000'000, 1), renamed).error().code == Code::kFailedPrecondition);
}

TEST_CASE("the comparison as JSON and text") {
  const auto c = compare(report(1'000'000, 1), report(1'300'000, 2));
  CHECK(render(*c, tool::Format::kJson).find("\"ratio_low_95\"") != std::string::npos);
  CHECK(render(*c, tool::Format::kText).find("slower") != std::string::npos);
}

TEST_CASE("compare: a large difference counts even in an unsteady or short run") {
  for (const std::size_t batches : {std::size_t{2}, std::size_t{4}}) {
    Report slow = report(71'000'000, 3, batches);
    slow.series[0].steady = false;
    CHECK(compare(report(1'000'000, 1, batches), slow)->verdict == Change::kSlower);
    CHECK(compare(slow, report(1'000'000, 1, batches))->verdict == Change::kFaster);
  }
}

TEST_CASE("compare: a link with the same latency and less throughput is slower") {
  Report wide = report(1'000'000, 1, 4);
  wide.link.directions = {{.direction = "inbound", .bulk_mb_per_second = 12}};
  Report narrow = wide;
  narrow.link.directions[0].bulk_mb_per_second = 6;
  CHECK(compare(wide, from_json(to_json(narrow), "r").value())->verdict == Change::kSlower);
  CHECK(compare(wide, wide)->verdict == Change::kSame);
}

TEST_CASE("compare: heartbeats that arrive in bunches are not faster") {
  Report even = report(10'000'000, 1, 2);
  even.kind = "heartbeat";
  even.link.directions = {{.direction = "inbound"}};
  Report bunched = even;
  bunched.series[0].latency.p50_us = 1;
  bunched.series[0].latency.p99_us = 300'000;
  CHECK(compare(even, bunched)->verdict == Change::kSlower);
  CHECK(compare(bunched, even)->verdict == Change::kFaster);
}

TEST_CASE("compare: an incomplete run or a large uncertain difference is not the same") {
  const Report base = report(1'000'000, 1, 4);
  Report later = base;
  later.problems = {"the run ended early"};
  CHECK(compare(base, later)->verdict == Change::kUncertain);
  later = base;
  later.series[0].latency.p50_us *= 4;
  CHECK(compare(base, later)->verdict == Change::kUncertain);
}

TEST_CASE("compare: long times have units instead of exponents") {
  const Report slow = report(2'500'000'000, 1, 2);
  CHECK(render(*compare(slow, slow), tool::Format::kText).find(" 2.50 s ") != std::string::npos);
}
