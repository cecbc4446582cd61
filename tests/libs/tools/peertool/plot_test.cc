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
