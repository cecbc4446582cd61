#include <doctest/doctest.h>

#include <cmath>

#include "truss/peertool/heartbeat.h"

using namespace truss;
using namespace truss::peertool;

TEST_CASE("chart: times between two powers of ten have labels") {
  std::vector<measure::Histogram> batches(1);
  batches[0].add(301'000'000, 9);
  const std::string picture = svg({.series = {series("request", "time", batches, nullptr)}});
  for (const char* label : {">300 ms<", ">310 ms<", ">time (", ">samples ("})
    CHECK(picture.find(label) != std::string::npos);
}

TEST_CASE("chart: the throughput of each channel is drawn by message size") {
  Report report;
  for (const char* channel : {"msgapp", "pipeline"}) {
    for (const std::uint64_t bytes : {256U, 4096U}) {
      report.channels.push_back({.channel = channel,
                                 .most_mb_per_second = std::sqrt(bytes),
                                 .direction = "inbound",
                                 .payload_bytes = bytes});
    }
  }
  const std::string picture = svg(report);
  for (const char* label : {">Throughput by message size, inbound<", ">msgapp stream<",
                            ">pipeline<", ">256 B<", ">4.0 KiB<", ">Mbit/s (", ">500<"})
    CHECK(picture.find(label) != std::string::npos);
}

TEST_CASE("chart: a rate that may be a burst is marked") {
  Report report{.channels = {{.channel = "msgapp", .most_mb_per_second = 1}}};
  CHECK(svg(report).find('*') == std::string::npos);
  report.channels[0].may_be_burst = true;
  for (const char* label : {">*<", "(* may be a burst)<"})
    CHECK(svg(report).find(label) != std::string::npos);
}

TEST_CASE("chart: a channel has the same color in every chart") {
  std::vector<measure::Histogram> batches(1);
  batches[0].add(1000, 9);
  Report report;
  for (const std::string channel : {"message", "msgapp", "pipeline"}) {
    report.series.push_back(series(channel + " latency", "time", batches, nullptr));
    if (channel != "message") report.sizes.push_back({.channel = channel, .most_mb_per_second = 1});
  }
  const std::string picture = svg(report);
  const auto legend_color = [&](const char* label) {
    return picture.substr(picture.rfind('#', picture.find(label)), 7);
  };
  CHECK(legend_color(">pipeline<") == legend_color(">pipeline latency<"));
  CHECK(legend_color(">stream<") == legend_color(">msgapp latency<"));
  CHECK(legend_color(">stream<") != legend_color(">pipeline<"));
}
