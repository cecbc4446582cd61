#include "truss/net/memory_policy.h"

#include <doctest/doctest.h>

#include <array>

namespace truss::net {
namespace {

constexpr std::uint64_t mebibytes(std::uint64_t count) { return count << 20; }
constexpr std::array kPolicyLimits = {mebibytes(64), mebibytes(128), mebibytes(256),
                                      mebibytes(1024), mebibytes(65536)};
constexpr std::array kAllPurposes = {Purpose::kWrite, Purpose::kRead, Purpose::kReplay,
                                     Purpose::kEvent};
using Chosen = std::vector<std::size_t>;

TEST_CASE("memory: a limit of 1.3 times the peak plus 24 MiB rejects nothing") {
  for (const std::uint64_t limit : kPolicyLimits) {
    const MemoryThresholds at(limit, limit);
    const std::uint64_t peak = (limit - mebibytes(24)) * 10 / 13;
    for (std::uint64_t used = 0; used < peak; used += limit / 100) {
      CHECK(may_hold(at, {peak, 0, peak - used, peak - used}));
      CHECK(admit(at, used, {}, {Purpose::kRead, peak - used}) == Admission::kInTurn);
    }
  }
}

TEST_CASE("memory: of the large messages, only one of a stream may exceed half of the reserve") {
  for (const std::uint64_t limit : kPolicyLimits) {
    const MemoryThresholds at(limit, limit);
    CHECK(at.critical < limit);
    for (const Purpose purpose : kAllPurposes) {
      for (std::uint64_t bytes = 4 * kSmallMessageBytes; bytes < limit / 2; bytes *= 2) {
        const MemoryDemand demand{purpose, bytes};
        const std::uint64_t used = at.critical - bytes + 1;
        CHECK((admit(at, used, {}, demand) != Admission::kWait) == demand.is_stream());
        CHECK(admit(at, used, {.in_turn = 1}, demand) == Admission::kWait);
      }
    }
  }
}

TEST_CASE("memory: messages that pass the queue leave room for one of half their size") {
  const MemoryThresholds at(mebibytes(256), mebibytes(256));
  for (std::uint64_t bytes = 200'000; bytes < mebibytes(5); bytes += 100'000) {
    MemoryDemand demand{.bytes = bytes, .is_next = false};
    Granted granted{.in_turn = mebibytes(190)};
    while (admit(at, at.nearly_full, granted, demand) == Admission::kPass) granted.passed += bytes;
    demand.bytes /= 2;
    CHECK(admit(at, at.nearly_full, granted, demand) == Admission::kPass);
  }
}

TEST_CASE("memory: no client is rejected while a larger one may grow") {
  const MemoryThresholds at(mebibytes(64), mebibytes(64));
  for (std::uint64_t data = 0; data < mebibytes(128); data += mebibytes(5)) {
    for (std::uint64_t all = mebibytes(1); all < mebibytes(64); all += mebibytes(1)) {
      for (std::uint64_t small = 1024; 2 * small <= all; small *= 2) {
        REQUIRE(may_hold(at, {data + all, 0, all, small, small}) >=
                may_hold(at, {data + all, 0, all, all - small, all}));
      }
    }
  }
}

TEST_CASE("memory: a soft limit rejects and drops nothing") {
  const MemoryThresholds at(mebibytes(64), 0);
  const std::uint64_t much = mebibytes(4096);
  CHECK(may_hold(at, {much, 0, much, much, much}));
  CHECK(may_fit_later(at, {much, 0, much}, {Purpose::kRead, much}));
  CHECK(shortage(at, {much}, much, much) == 0);
  CHECK(shortage_for_calls(at, {much, 0, much}, much) == 0);
  CHECK(stream_allowance(at, much) == kSmallMessageBytes);
}

TEST_CASE("memory: stalled requests give way until a large call is accepted") {
  for (std::uint64_t limit = mebibytes(48); limit <= mebibytes(4096); limit += limit / 2) {
    const MemoryThresholds at(limit, limit);
    const std::uint64_t data = limit / 4, call = mebibytes(1);
    for (std::uint64_t stalled = call; data + stalled < limit; stalled += call) {
      const std::uint64_t used = data + stalled;
      const std::uint64_t kept = stalled - shortage_for_calls(at, {used, 0, stalled}, stalled);
      REQUIRE(may_hold(at, {data + kept + call, 0, kept + call, call, kept + call, true}));
      REQUIRE((kept == stalled || used + at.share > at.held));
    }
  }
}

TEST_CASE("memory: a backlog that many streams share counts once") {
  const MemoryThresholds at(mebibytes(64), mebibytes(64));
  const int shared = 0;
  const Duration idle = std::chrono::minutes(1);
  std::vector<Backlog> backlogs = {{.address = "own", .bytes = mebibytes(1), .idle = idle}};
  backlogs.resize(11, {.address = "", .bytes = mebibytes(2), .idle = idle, .buffer = &shared});
  CHECK(choose_backlogs(at, at.full, backlogs, mebibytes(1)) == Chosen{0});
}

TEST_CASE("memory: of the clients that read, only a large list gives way, and only at the end") {
  const MemoryThresholds at(mebibytes(64), mebibytes(64));
  const std::vector<Backlog> backlogs = {
      {.address = "small", .bytes = mebibytes(1), .idle = std::chrono::seconds(1)},
      {.address = "large", .bytes = mebibytes(8)},
      {.address = "watch", .bytes = mebibytes(9), .is_resumable = true}};
  CHECK(choose_backlogs(at, at.critical, backlogs, mebibytes(64)).empty());
  CHECK(choose_backlogs(at, mebibytes(99), backlogs, mebibytes(64)) == Chosen{1});
}

}  // namespace
}  // namespace truss::net
