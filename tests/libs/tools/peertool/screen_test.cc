// The text format of each report fits a terminal of 80 by 24.
#include "truss/peertool/screen.h"

#include <doctest/doctest.h>

#include "truss/common/join.h"
#include "truss/peertool/compare.h"
#include "truss/peertool/doctor.h"
#include "truss/peertool/heartbeat.h"

using namespace truss;
using namespace truss::peertool;
using namespace std::chrono_literals;

namespace {

void check_fits_screen(const std::string& text) {
  CAPTURE(text);
  CHECK(line_count(text) <= kScreenLines);
  for (const std::string& line : split(text, '\n')) CHECK(line.size() <= kScreenColumns);
}

measure::Histogram samples_of(Duration time) {
  measure::Histogram out;
  out.add(time.count(), 1000);
  return out;
}

ChannelReport measured_row(const char* channel, std::uint64_t bytes, double per_second) {
  return {.channel = channel,
          .driven = true,
          .message_bytes = bytes,
          .messages_per_second = per_second,
          .mb_per_second = per_second * static_cast<double>(bytes) / 1e6,
          .most_messages_per_second = per_second,
          .most_mb_per_second = per_second * static_cast<double>(bytes) / 1e6,
          .sent = 1,
          .answered = 1,
          .payload_bytes = bytes,
          .latency = figures(samples_of(1250us)),
          .packets = 100,
          .retransmitted = 12,
          .limit = {RateLimit::kInFlight, 2048}};
}

Report local_report() {
  Report out{.kind = "channels", .subject = "self", .next = "peerbench channels --duration 6s"};
  out.channels = {measured_row("snapshot", 1U << 28, 4)};
  for (const std::uint64_t bytes : {256U, 4096U, 1U << 17, 1U << 20}) {
    out.sizes.push_back(measured_row("msgapp", bytes, bytes == 256 ? 480'000 : 1500));
    out.sizes.push_back(measured_row("pipeline", bytes, bytes == 256 ? 20'000 : 1000));
  }
  const Figures alone = figures(samples_of(50us));
  out.heartbeat_waits = {{"message", 1U << 20, alone, figures(samples_of(900us))},
                         {"msgapp", 1U << 20, alone, figures(samples_of(100us))},
                         {"pipeline", 1U << 20, alone, figures(samples_of(300us))}};
  return out;
}

Report link_report(Duration latency) {
  Report out{.kind = "channels", .subject = "http://192.168.100.200:2390"};
  out.link = {.flags = "--heartbeat-interval=130 --election-timeout=1300",
              .write_bytes = 256,
              .writes_per_second = 250'000};
  const std::vector batches(10, samples_of(latency));
  for (const char* direction : {"outbound", "inbound"}) {
    out.link.directions.push_back({.direction = direction});
    const auto add = [&](const char* channel, std::uint64_t bytes, double per_second) {
      ChannelReport& row = out.channels.emplace_back(measured_row(channel, bytes, per_second));
      row.direction = direction;
      row.may_be_burst = bytes == 4096;
      out.series.push_back({.name = row_name(row) + " latency", .latency = figures(batches[0])});
    };
    add("snapshot", 1U << 30, 0.1);
    for (const char* channel : {"message", "msgapp", "pipeline"}) {
      for (const std::uint64_t bytes : {256U, 4096U, 1U << 17})
        add(channel, bytes, 1e8 / static_cast<double>(bytes));
    }
  }
  return out;
}

}  // namespace

TEST_CASE("screen: lines break at spaces, and words stay whole") {
  CHECK(wrapped("aa bb cc", 1, 5) == "aa bb\n cc\n");
  CHECK(wrapped("  aaaaaaa b", 1, 5) == "  aaaaaaa\n b\n");
  CHECK(wrapped("aa bb cc", 1, 0) == "aa bb cc\n");
}

TEST_CASE("screen: channels begins with its conclusion, and charts both channels") {
  const Report report = from_json(to_json(local_report()), "r.json").value();
  const std::string text = render(report, tool::Format::kText);
  check_fits_screen(text);
  CHECK(text.starts_with(
      "The stream carries 24 times as many 256 B messages as the pipeline, and 1.5\n"
      "times as many of 1.0 MiB. Behind a message of 1.0 MiB, a heartbeat takes 100 us\n"
      "on its own stream, as a leader sends it, and 300 us on the pipeline.\n"));
  const std::string picture = svg(report);
  for (const char* label : {">stream<", ">separate stream<", ">behind 1.0 MiB<", ">pipeline<",
                            ">128.0 KiB<", ">Median latency by"})
    CHECK(picture.find(label) != std::string::npos);
}

TEST_CASE("screen: an interrupted run says so, and shows its rows without a conclusion") {
  Report report = local_report();
  report.heartbeat.verdict = HeartbeatVerdict::kUnaffected;
  note_interruption(report);
  const std::string text = render(report, tool::Format::kText);
  CHECK(text.starts_with("problem: the run was interrupted"));
  CHECK(text.find("times as many") == std::string::npos);
  CHECK(text.find("max msgs/s") != std::string::npos);
  CHECK(from_json(to_json(report), "r.json").value().problems.size() == 1);
  CHECK(report.heartbeat.verdict == HeartbeatVerdict::kUnknown);
}

TEST_CASE("screen: link marks possible bursts and calculations") {
  const std::string text = render(link_report(1ms), tool::Format::kText);
  check_fits_screen(text);
  for (const char* part : {" 800* ", "\n* may be a burst", " (calculated)\n"})
    CHECK(text.find(part) != std::string::npos);
}

TEST_CASE("screen: a long comparison shows the regressions") {
  Report later = link_report(1ms);
  later.series.back().latency = figures(samples_of(1s));
  const std::string text = render(compare(link_report(1ms), later).value(), tool::Format::kText);
  check_fits_screen(text);
  CHECK(text.find("inbound pipeline 128.0 KiB latency p50") != std::string::npos);
}

TEST_CASE("screen: an interrupted heartbeat test shows no gaps that it did not measure") {
  const std::string text = render(Report{.kind = "heartbeat"}, tool::Format::kText);
  CHECK(text.find("gaps during snapshots: not measured") != std::string::npos);
  CHECK(text.find("MB/s") == std::string::npos);
}

TEST_CASE("screen: doctor with two distant peers and a slow disk") {
  Findings findings{.disk = DiskFindings{"ext4", samples_of(60ms), 1U << 30}};
  for (const char* url : {"https://10.0.0.2:2380", "https://10.0.0.3:2380"}) {
    const PathFindings path{.passed_bytes = 28'000, .total_bytes = 1U << 20, .packets = 1000};
    findings.peers.push_back({.url = url,
                              .round_trips = samples_of(80ms),
                              .sent = 100,
                              .clock_ahead = 1ms,
                              .outbound = path,
                              .inbound = path});
  }
  for (const char* name : {"control-plane-1", "control-plane-2", "control-plane-3"})
    findings.members.push_back({.name = name, .seconds = 5, .sync = {500, 20}, .commit = {500, 4}});
  Diagnosis diagnosis = diagnose(findings);
  diagnosis.next = "df -h";
  const std::string text = render(diagnosis, tool::Format::kText);
  check_fits_screen(text);
  CHECK(text.find("fail  disk: fdatasync p99 60.0 ms (limit 50 ms)") != std::string::npos);
  CHECK(text.find("pass  clocks (2), apply (3), channels (3)") != std::string::npos);
}
