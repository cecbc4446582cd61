#include <doctest/doctest.h>

#include "remote/control.h"
#include "remote/link_limit.h"
#include "remote/snapshot_search.h"
#include "timeouts.h"

using namespace truss::peertool;

TEST_CASE("link: a control record with a size out of range is rejected") {
  const auto accepted = [](control::Kind kind, Channel channel, std::uint64_t size) {
    std::string bytes;
    control::append({kind, channel, size, 7}, bytes);
    return control::Reader().read(bytes).has_value();
  };
  CHECK(accepted(control::Kind::kSend, Channel::kMsgApp, control::kMaxPayloadBytes));
  CHECK_FALSE(accepted(control::Kind::kSend, Channel::kMsgApp, control::kMaxPayloadBytes + 1));
  CHECK(accepted(control::Kind::kSend, Channel::kSnapshot, control::kMaxSnapshotBytes));
  CHECK_FALSE(accepted(control::Kind::kSend, Channel::kSnapshot, 0));
  CHECK_FALSE(accepted(control::Kind::kCounter, Channel::kSnapshot, control::kCounterCount));
}

TEST_CASE("link: the limit of a channel is named") {
  const auto name_limit = [](const FullLoad& load) {
    const std::string name = find_limit(load).name();
    CHECK(RateLimit::named(name).name() == name);
    return name;
  };
  CHECK(name_limit({.channel = "msgapp", .in_flight = 300, .max_in_flight = 2048}) == "link");
  CHECK(name_limit({.channel = "msgapp", .in_flight = 2000, .max_in_flight = 2048}) ==
        "2048 in flight");
  CHECK(name_limit({.channel = "pipeline", .in_flight = 3, .max_in_flight = 4}) == "4 in flight");
  CHECK(name_limit({.channel = "snapshot", .bytes_per_second = 99, .snapshot_rate = 100}) ==
        "--snapshot-rate");
  CHECK(name_limit({.channel = "snapshot", .bytes_per_second = 10, .snapshot_rate = 100}) ==
        "link");
  CHECK(name_limit({.window_limited = 0.9}) == "tcp_rmem");
  CHECK(name_limit({.window_limited = 0.9, .receiver_cpu = 1}) == "receiver CPU");
}

TEST_CASE("link: the election timeout covers the delay during a snapshot") {
  CHECK(recommend_timeouts(2, 0, 100).flags() ==
        "--heartbeat-interval=100 --election-timeout=1000");
  CHECK(recommend_timeouts(2, 0, 900).flags() ==
        "--heartbeat-interval=100 --election-timeout=2700");
}

TEST_CASE("link: a row far below the fastest of its direction is not limited by the link") {
  const auto row = [](const char* channel, const char* direction, double rate, std::uint64_t lost) {
    return ChannelReport{.channel = channel,
                         .most_mb_per_second = rate,
                         .direction = direction,
                         .packets = 1000,
                         .retransmitted = lost,
                         .limit = {RateLimit::kLink}};
  };
  std::vector rows = {row("snapshot", "inbound", 6, 20), row("message", "inbound", 3, 0),
                      row("msgapp", "inbound", 10, 20), row("msgapp", "outbound", 100, 0)};
  DirectionReport way{.direction = "inbound"};
  revise_limits(rows, way);
  CHECK(way.bulk_limit.name() == "TCP backoff");
  CHECK(rows[1].limit.name() == "unknown");
  CHECK(rows[2].limit.name() == "link");
}

TEST_CASE("link: small messages that fill the link with their headers are limited by those") {
  std::vector<ChannelReport> rows = {
      {.channel = "snapshot", .most_mb_per_second = 2.4, .limit = {RateLimit::kLink}},
      {.channel = "msgapp",
       .most_messages_per_second = 6500,
       .most_mb_per_second = 1.85,
       .limit = {RateLimit::kLink}}};
  DirectionReport way;
  revise_limits(rows, way);
  CHECK(rows[1].limit.name() == "headers");
}

TEST_CASE("link: a row that may be a burst is marked, and keeps its rate") {
  const auto marked = [](double mb_per_second, const DirectionReport& way) {
    ChannelReport row{.most_mb_per_second = mb_per_second};
    mark_burst(way, row);
    CHECK(row.most_mb_per_second == mb_per_second);
    CHECK(row.note.empty() != row.may_be_burst);
    return row.may_be_burst;
  };
  CHECK_FALSE(marked(1.05, {.bulk_mb_per_second = 1, .bulk_limit = {RateLimit::kLink}}));
  CHECK(marked(3, {.bulk_mb_per_second = 1, .bulk_limit = {RateLimit::kLink}}));
  CHECK(marked(3, {.bulk_mb_per_second = 1, .bulk_limit = {RateLimit::kSnapshotRate}}));
  CHECK(marked(0.5, {.bulk_mb_per_second = 1, .bulk_limit = {RateLimit::kShortTransfer}}));
  CHECK(marked(0.5, {}));
}

TEST_CASE("link: snapshots whose rate keeps changing show no sustained rate") {
  for (const double growth : {0.7, 1.0, 1.3}) {
    SnapshotSearch search(std::chrono::seconds(1));
    for (double rate = 65'536; const auto bytes = search.next_bytes(); rate *= growth)
      search.add(
          truss::Duration(static_cast<std::int64_t>(1e9 * static_cast<double>(*bytes) / rate)));
    CHECK(search.settled() == (growth == 1));
  }
}

TEST_CASE("link: the last snapshot does not profit from a rate limiter's allowance") {
  constexpr double kRate = 1.25e6;
  for (double bucket = 1e3; bucket < 2e8; bucket *= 1.5) {
    SnapshotSearch search(std::chrono::seconds(10));
    double tokens = bucket;
    double rate = 0;
    while (const auto next = search.next_bytes()) {
      const auto bytes = static_cast<double>(*next);
      const double seconds = 0.2 + std::max(bytes / 1e8, (bytes - tokens) / kRate);
      tokens = std::min(bucket, tokens + seconds * kRate - bytes);
      rate = bytes / seconds;
      search.add(truss::Duration(static_cast<std::int64_t>(seconds * 1e9)));
    }
    CAPTURE(bucket);
    CHECK(rate == doctest::Approx(kRate).epsilon(0.05));
  }
}
