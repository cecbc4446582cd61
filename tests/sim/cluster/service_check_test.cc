#include "service_check.h"

#include <doctest/doctest.h>

using namespace truss;
using namespace truss::simulator;

namespace {

/// Runs a light load on a cluster without faults, and calls `disturb` on a fiber after two seconds.
std::string failure_after(int leases, const std::function<void(Cluster&)>& disturb) {
  Cluster cluster(1, parse_faults("none,nearby").value(), nullptr);
  ServiceCheck check(cluster, {.duration = 10s, .leases = leases});
  Scheduler& scheduler = cluster.scheduler;
  bool finished = false;
  const auto director = scheduler.spawn([&] {
    scheduler.poll([&] { return std::ranges::all_of(cluster.hosts(), accepts_clients); });
    const auto disturber = scheduler.spawn([&] {
      scheduler.sleep(2s);
      disturb(cluster);
    });
    check.run();
    finished = true;
  });
  scheduler.run([&] { return finished || !cluster.trace.failure().empty(); });
  for (Host& host : cluster.hosts()) host.kill();
  return cluster.trace.failure();
}

testing::SimOp disk_op(testing::OpKind kind, std::uint64_t offset = 0, std::uint64_t length = 0) {
  return {.kind = kind, .path = "/data/file", .to = {}, .offset = offset, .length = length};
}

}  // namespace

TEST_CASE("the service check accepts an undisturbed cluster") {
  CHECK(failure_after(10, [](Cluster&) {}) == "");
}

TEST_CASE("the service check finds a request without a response") {
  const std::string failure = failure_after(0, [](Cluster& cluster) {
    for (Host& host : cluster.hosts()) ++host.cpu.stuck;
  });
  CHECK_MESSAGE(failure.starts_with("failed request"), failure);
}

TEST_CASE("the service check finds a lease that has ended") {
  const std::string failure = failure_after(
      10, [](Cluster& cluster) { cluster.leader()->server()->leases().revoke(3, [](auto) {}); });
  CHECK_MESSAGE(failure.starts_with("lost lease: lease 3,"), failure);
}

TEST_CASE("the service check finds a member that stops serving") {
  const std::string failure =
      failure_after(0, [](Cluster& cluster) { cluster.hosts().front().kill(); });
  CHECK_MESSAGE(failure.starts_with("stopped serving: a "), failure);
}

TEST_CASE("a limited disk charges scattered writes by number, and adjacent ones by size") {
  testing::SimClock clock;
  DiskQueue disk(clock, {.iops = 100, .megabytes_per_second = 1});
  for (const int stride : {8192, 4096}) {
    for (int i = 0; i < 50; ++i) disk.observe(disk_op(testing::OpKind::kWrite, i * stride, 4096));
    CHECK(disk.backlog() == 0s);
    disk.observe(disk_op(testing::OpKind::kSyncData));
    CHECK(disk.backlog() / 1us == (stride == 8192 ? 500'000 : 50 * 4096));
    clock.advance(1s);
  }
}
