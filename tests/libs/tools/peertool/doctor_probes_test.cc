#include "doctor_probes.h"

#include <doctest/doctest.h>
#include <sys/stat.h>

#include "delay_proxy.h"
#include "link_rig.h"
#include "truss/peertool/target.h"
#include "truss/test_support/temp_dir.h"

using namespace truss;
using namespace truss::peertool;
using namespace truss::peertool::testing;
using namespace std::chrono_literals;

namespace {

/// Something that answers on a peer port.
struct Answering {
  Answering() { end.start(LinkEnd::identity(raft::NodeId(1)), nullptr); }

  ThreadRuntime runtime;
  LinkEnd end{runtime, {}, {[](const raft::Message&) {}}};
  const std::string url = listen_on_loopback(end, nullptr).value();
};

timespec modified(const std::string& path) {
  struct stat info {};
  ::stat(path.c_str(), &info);
  return info.st_mtim;
}

}  // namespace

TEST_CASE("the disk's test leaves the directory as it was, its times included") {
  test_support::TempDir dir;
  PosixFileSystem files;
  REQUIRE(files.open(dir / "db", {.write = true, .create = true}).has_value());
  const timespec before = modified(dir.path());
  const auto found = probe_disk(*std::make_unique<SystemClock>(), dir.path(), 1s);
  REQUIRE(found.has_value());
  CHECK(found->syncs.count() >= 5);
  CHECK_FALSE(found->file_system.empty());
  CHECK(files.list(dir.path()).value() == std::vector<std::string>{"db"});
  const timespec after = modified(dir.path());
  CHECK(before.tv_sec == after.tv_sec);
  CHECK(before.tv_nsec == after.tv_nsec);
}

TEST_CASE("no such directory is said, not made") {
  test_support::TempDir dir;
  SystemClock clock;
  const auto found = probe_disk(clock, dir / "absent", 100ms);
  REQUIRE_FALSE(found.has_value());
  CHECK(found.error().code == Code::kNotFound);
  PosixFileSystem files;
  CHECK(files.list(dir.path()).value().empty());
}

TEST_CASE("round trips and clocks of peers; one that isn't there is lost") {
  Answering there;
  const DelayProxy slow(there.url, 10ms);
  const std::string nowhere = "http://127.0.0.1:1";
  const auto found = probe_peers(
      there.runtime, {.peers = {there.url, slow.url(), nowhere}, .duration = 1s, .timeout = 5s});
  REQUIRE(found.size() == 3);
  CHECK(found[0].failed == 0);
  CHECK(found[0].sent == 21);  // The first probe only connects.
  CHECK(found[0].round_trips.count() >= 20);
  REQUIRE(found[0].clock_ahead.has_value());
  CHECK(std::chrono::abs(*found[0].clock_ahead) < 300ms);  // half of what an answer may take
  CHECK(found[1].round_trips.quantile(0.5) / 1e6 > 19.5);
  CHECK(found[2].failed == found[2].sent);
  CHECK_FALSE(found[2].error.message.empty());
  CHECK_FALSE(found[2].clock_ahead.has_value());
}

TEST_CASE("a link that loses packets, each sent again after 200 ms, is what the doctor names") {
  Answering there;
  DelayProxy lossy(there.url, 0ms);
  lossy.stall_every(20, 200ms);
  Findings findings;
  findings.processor.wake_up.add(100'000);
  findings.peers =
      probe_peers(there.runtime, {.peers = {lossy.url()}, .duration = 2s, .timeout = 1s});
  const Diagnosis found = diagnose(findings);
  CHECK(found.bottleneck == "network " + lossy.url());
  const Measure& jitter = found.checks.front().measures.at(2);
  CHECK(jitter.value > 100'000);
}

TEST_CASE("the doctor ends as soon as it is told to") {
  test_support::TempDir dir;
  Answering there;
  DoctorOptions options{.data_dir = dir.path(), .peers = {there.url}, .duration = 60s};
  int ticks = 0;
  const auto found = examine(there.runtime, options, [&](double) { return ++ticks < 5; });
  REQUIRE_FALSE(found.has_value());
  CHECK(found.error().code == Code::kCanceled);
  CHECK(ticks == 5);
}

TEST_CASE("the processor's test sees a wake-up for every turn") {
  SystemClock clock;
  int turns = 0;
  const ProcessorFindings found = probe_processor(clock, 1h, [&](double) { return ++turns <= 3; });
  CHECK(found.wake_up.count() == 3);
  CHECK(found.stolen >= 0);
  CHECK(found.stolen <= 1);
}

TEST_CASE("a live target is asked, not driven, and the channels are named") {
  Answering there;
  const auto report =
      measure_target(there.runtime, {.url = there.url, .per_second = 50, .duration = 400ms}, {});
  REQUIRE(report.has_value());
  CHECK(report->kind == "target");
  REQUIRE(report->channels.size() == 4);
  for (const ChannelReport& channel : report->channels) {
    CHECK_FALSE(channel.driven);
    CHECK_FALSE(channel.note.empty());
  }
  CHECK(there.end.received() == 0);
  REQUIRE(report->series.size() == 2);
  CHECK(report->series[0].latency.count >= 15);
  CHECK(measure_target(there.runtime, {.url = "ftp://h:1"}, {}).error().code ==
        Code::kInvalidArgument);
  CHECK(measure_target(there.runtime, {.url = "http://127.0.0.1:1"}, {}).error().code ==
        Code::kUnavailable);
}
