// The channels of our own sink, driven for real.
#include "truss/peertool/rig.h"

#include <doctest/doctest.h>

#include "saturation.h"
#include "shared_connection.h"
#include "truss/peertool/channels.h"
#include "truss/peertool/heartbeat.h"
#include "truss/peertool/profile.h"

using namespace truss;
using namespace truss::peertool;
using namespace std::chrono_literals;

TEST_CASE("all four channels bring everything that was sent, and say how it fared") {
  ThreadRuntime runtime;
  const auto rig = make_self_rig(runtime, {});
  REQUIRE(rig.has_value());
  ChannelsOptions options;
  options.per_second = 500;
  options.warm_up = 100ms;
  options.duration = 600ms;
  options.saturation = 1s;
  options.snapshot_bytes = 3'000'001;
  options.snapshots = 2;
  const auto report = measure_channels(**rig, options, {});
  REQUIRE(report.has_value());
  REQUIRE(report->channels.size() == 4);
  REQUIRE(report->series.size() == 4);
  for (const ChannelReport& channel : report->channels) {
    CAPTURE(channel.channel);
    CHECK(channel.driven);
    CHECK(channel.sent == channel.answered);
    CHECK(channel.unfinished == 0);
    CHECK(channel.dropped == 0);
    CHECK(channel.most_messages_per_second > 0);
    CHECK(channel.mb_per_second > 0);
  }
  CHECK(report->channels[0].sent == 300);
  CHECK(report->channels[1].queue_wait.count >= 300);
  CHECK(report->channels[2].sent == 30);
  CHECK(report->channels[3].sent == 2);
  CHECK(report->channels[3].message_bytes == 3'000'001);
  for (const Series& series : report->series) CHECK(series.latency.p50_us > 0);
}

TEST_CASE("the stream and the pipeline are compared at every size") {
  ThreadRuntime runtime;
  const auto rig = make_self_rig(runtime, {}).value();
  const ChannelsOptions options{.warm_up = 2ms,
                                .duration = 40ms,
                                .saturation = 10ms,
                                .snapshot_bytes = 1000,
                                .snapshots = 1,
                                .sizes = {1U << 16}};
  const Report report = measure_channels(*rig, options, {}).value();
  REQUIRE(report.sizes.size() == 4);
  for (const ChannelReport& row : report.sizes) {
    CHECK(row.message_bytes > row.payload_bytes);
    CHECK(row.most_mb_per_second > 0);
    CHECK(row.latency.count > 0);
    CHECK(row.rate_seconds >= 0.2);
    CHECK(row.lost() == 0);
  }
  CHECK(report.sizes[2].asked_per_second == report.sizes[3].asked_per_second);
  REQUIRE(report.heartbeat_waits.size() == 3);
  for (const HeartbeatWait& wait : report.heartbeat_waits) {
    CHECK(wait.payload_bytes == 1U << 16);
    CHECK(std::min(wait.alone.count, wait.behind.count) >= 5);
  }
}

TEST_CASE("a latency is unknown if the rate is too low for any message to be due") {
  ThreadRuntime runtime;
  const auto rig = make_self_rig(runtime, {}).value();
  const ChannelsOptions options{.per_second = 4,
                                .warm_up = 2ms,
                                .duration = 20ms,
                                .saturation = {},
                                .snapshot_bytes = 1000,
                                .snapshots = 1};
  const auto report = measure_channels(*rig, options, {});
  REQUIRE(report.has_value());
  CHECK(report->channels[2].latency.count == 0);
  CHECK(report->notes.back().starts_with("the pipeline latency is unknown"));
  const ChannelReport& snapshot = report->channels[3];
  CHECK(snapshot.latency.count == 1);
  CHECK(snapshot.rate_seconds * snapshot.most_messages_per_second == doctest::Approx(1));
}

TEST_CASE("a suspicious rate is measured again, but not forever") {
  ThreadRuntime runtime;
  const auto rig = make_self_rig(runtime, {}).value();
  for (const int suspicious : {0, 2, 99}) {
    int asked = 0;
    const SaturationPlan plan{
        Channel::kMsgApp, 256, {}, 5ms, [&](double) { return ++asked <= suspicious; }};
    const Saturation most = saturate_channel(*rig, plan, [] { return true; });
    CHECK(asked == std::min(suspicious + 1, kMaxSaturationIntervals - 1));
    CHECK(most.per_second > 0);
    CHECK(most.lost == 0);
  }
}

TEST_CASE("stopped early, a report holds what was measured until then") {
  ThreadRuntime runtime;
  const auto rig = make_self_rig(runtime, {});
  REQUIRE(rig.has_value());
  ChannelsOptions options;
  options.warm_up = 0ms;
  options.duration = 10s;
  int ticks = 0;
  const auto report = measure_channels(**rig, options, [&](double) { return ++ticks < 4; });
  REQUIRE(report.has_value());
  CHECK(report->channels.size() == 1);
}

TEST_CASE("heartbeats are counted while snapshots pass, and on one connection with them") {
  ThreadRuntime runtime;
  const auto rig = make_self_rig(runtime, {.snapshot_bytes_per_second = 32u << 20});
  REQUIRE(rig.has_value());
  HeartbeatOptions options;
  options.snapshot_bytes = 8u << 20;
  options.interval = 2ms;
  options.least_gaps = 200;
  const auto report = measure_heartbeats(**rig, runtime, options, {});
  REQUIRE(report.has_value());
  const HeartbeatReport& h = report->heartbeat;
  CHECK(h.gaps >= 200);
  CHECK(h.transfers >= 1);
  CHECK(h.interval_ms == 2);
  // On a machine that is short of processors they come in bunches: the median says nothing there.
  CHECK(h.gap_max_ms > 1);
  CHECK(h.gap_p50_ms <= h.gap_p99_ms);
  CHECK(h.gap_p99_ms <= h.gap_p999_ms);
  CHECK(h.gap_p999_ms <= h.gap_max_ms);
  CHECK(h.verdict != HeartbeatVerdict::kUnknown);
  REQUIRE(report->series.size() == 3);
  CHECK(report->series[2].latency.count >= 200);
  const std::string picture = svg(*report);
  CHECK(picture.find("</svg>") != std::string::npos);
  CHECK(picture.find("heartbeat gap during snapshots") != std::string::npos);
}

TEST_CASE("a gap that begins before a snapshot and ends after it is counted") {
  /// Delivers no heartbeat during a snapshot, and pretends that the first snapshot takes an hour.
  class Blocking final : public Rig {
   public:
    explicit Blocking(Runtime& runtime)
        : clock_(runtime.clock()), executor_(runtime.make_executor("rig")) {}
    ~Blocking() override { executor_->stop(); }
    std::string subject() const override { return "blocking"; }
    std::string measured() const override { return "one way"; }
    Executor& executor() override { return *executor_; }
    Clock& clock() override { return clock_; }
    std::uint64_t open_line(Arrived arrived) override {
      arrived_ = std::move(arrived);
      return 1;
    }
    void close_line(std::uint64_t) override {}
    void send(Channel, std::uint64_t, std::uint64_t index, std::size_t) override {
      if (const auto done = std::exchange(done_, nullptr)) done(true);
      arrived_(index, clock_.now() + delay_);
    }
    void send_snapshot(std::uint64_t, std::function<void(bool)> done) override {
      delay_ = 1h;
      done_ = std::move(done);
    }
    std::size_t wire_bytes(Channel, std::size_t) const override { return 0; }
    ChannelWaits waits(Channel) const override { return {}; }
    void reset_waits() override {}
    std::uint64_t dropped() const override { return 0; }

   private:
    Clock& clock_;
    std::unique_ptr<Executor> executor_;
    Arrived arrived_;
    std::function<void(bool)> done_;
    Duration delay_{};
  };
  ThreadRuntime runtime;
  Blocking rig(runtime);
  const HeartbeatOptions options{
      .interval = 1ms, .least_gaps = 20, .one_connection = false, .election_timeout = 30min};
  CHECK(measure_heartbeats(rig, runtime, options, {}).value().heartbeat.verdict ==
        HeartbeatVerdict::kAtRisk);
}

TEST_CASE("stopped before there were enough gaps, a run has no verdict") {
  ThreadRuntime runtime;
  const auto rig = make_self_rig(runtime, {});
  REQUIRE(rig.has_value());
  HeartbeatOptions options;
  options.one_connection = false;
  const auto report = measure_heartbeats(**rig, runtime, options, [](double) { return false; });
  REQUIRE(report.has_value());
  CHECK(report->heartbeat.verdict == HeartbeatVerdict::kUnknown);
}

TEST_CASE("a rig that is told to give up does") {
  ThreadRuntime runtime;
  RigOptions options;
  options.go_on = [] { return false; };
  options.through = [](const std::string&) { return std::string("http://127.0.0.1:1"); };
  const auto rig = make_self_rig(runtime, options);
  REQUIRE_FALSE(rig.has_value());
  CHECK(rig.error().code == Code::kCanceled);
}

TEST_CASE("on one connection a heartbeat waits for the whole snapshot before it") {
  ThreadRuntime runtime;
  const auto gaps = measure_shared_connection(runtime, 256u << 20, 1ms, 300, {});
  REQUIRE(gaps.has_value());
  CHECK(gaps->count() >= 300);
  // 256 MiB take far longer than three intervals on any machine.
  CHECK(gaps->all().greatest() > 10'000'000);
}

TEST_CASE("a mix drives its channels at once, at the rates asked for") {
  ThreadRuntime runtime;
  const auto rig = make_self_rig(runtime, {});
  REQUIRE(rig.has_value());
  MixOptions options;
  options.profile = {.name = "test",
                     .heartbeats_per_second = 100,
                     .appends_per_second = 500,
                     .posts_per_second = 50,
                     .append_sizes = {{100, 3}, {10'000, 1}}};
  options.warm_up = 100ms;
  options.duration = 1s;
  const auto report = measure_mix(**rig, options, {});
  REQUIRE(report.has_value());
  REQUIRE(report->channels.size() == 3);
  CHECK(report->channels[0].answered == 100);
  CHECK(report->channels[1].answered == report->channels[1].sent);
  CHECK(report->channels[1].sent > 380);
  CHECK(report->channels[1].sent < 620);
  CHECK(report->channels[2].answered == 50);
}
