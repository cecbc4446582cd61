#include "path_probe.h"

#include <doctest/doctest.h>

#include "path_verdict.h"

using namespace truss;
using namespace truss::peertool;
using namespace std::chrono_literals;

namespace {

struct SimulatedPath final : ProbedPath {
  struct Way {
    std::uint64_t megabits = 100;
    std::uint64_t max_bytes = UINT64_MAX;
    bool lossy = false;
    Duration time(std::uint64_t bytes) const { return Duration(bytes * 8000 / megabits); }
  };

  Result<Exchange> exchange(std::uint64_t out_bytes, std::uint64_t in_bytes) override {
    out_bytes += in_bytes / kResponseFactor;
    if (out_bytes > out.max_bytes || in_bytes > in.max_bytes)
      return fail(Code::kDeadlineExceeded, "timeout");
    const bool unlucky = ++requests % 3 == 0;
    counts.sent += 1 + out_bytes / 1448;
    counts.received += 1 + in_bytes / 1448;
    if (unlucky && out.lossy) ++counts.retransmitted;
    if (unlucky && in.lossy) counts.out_of_order += 4;
    longest_burst = std::max({longest_burst, out.time(out_bytes), in.time(in_bytes)});
    return Exchange{round_trip + out.time(out_bytes) + in.time(in_bytes) + (unlucky ? stall : 0s),
                    in_bytes};
  }
  void rest(Duration) override {}
  TcpCounts packets() override { return counts; }

  PathVerdict verdict() {
    PeerFindings found;
    probe_path(*this, 5s, found);
    return judge_path(found);
  }

  Way out;
  Way in;
  Duration round_trip = 2ms;
  Duration stall{};
  Duration longest_burst{};
  TcpCounts counts;
  int requests = 0;
};

}  // namespace

TEST_CASE("path: each fault is named with its direction, and no burst is long") {
  const std::vector<std::pair<std::string, SimulatedPath::Way>> faults = {
      {"low bandwidth", {.megabits = 1}},
      {"low bandwidth", {.megabits = 10}},
      {"packet loss", {.lossy = true}},
      {"large packets dropped", {.max_bytes = 1300}},
      {"large packets dropped", {.max_bytes = 8900}}};
  for (const auto& fault : faults) {
    for (const std::string direction : {"outbound", "inbound"}) {
      for (const Duration round_trip : {2ms, 80ms}) {
        SimulatedPath path;
        path.round_trip = round_trip;
        (direction == "inbound" ? path.in : path.out) = fault.second;
        const PathVerdict verdict = path.verdict();
        REQUIRE(verdict.advice.size() == 1);
        CHECK(verdict.advice[0].starts_with(fault.first + " (" + direction));
        CHECK(path.longest_burst <= 2 * (50ms + round_trip));
      }
    }
  }
}

TEST_CASE("path: distance and a busy CPU are not faults") {
  for (const Duration round_trip : {0ms, 2ms, 80ms, 300ms}) {
    SimulatedPath path;
    path.round_trip = round_trip;
    path.stall = 500ms;
    const PathVerdict verdict = path.verdict();
    CHECK(verdict.faults.empty());
    CHECK(verdict.unmeasured.empty());
  }
}
