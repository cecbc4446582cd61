#include "serve/scan_pace.h"

#include <doctest/doctest.h>

using namespace std::chrono_literals;
using truss::Duration;
using truss::MonoTime;
using truss::server::ScanPace;

namespace {

/// Returns the total time to read `slices` slices, each of which takes `took`.
Duration read(int slices, Duration took) {
  const MonoTime begun{1h};
  const ScanPace pace(begun);
  MonoTime start = begun;
  MonoTime end = begun;
  for (int i = 1; i <= slices; ++i) {
    end = start + took;
    start = pace.next(static_cast<double>(i) / slices, start, end);
  }
  return end - begun;
}

}  // namespace

TEST_CASE("a scan of a small database pauses most of the time") {
  CHECK(read(100, 2ms) == 100 * 2ms + 99 * 4 * 2ms);
}

TEST_CASE("a scan of a large database meets its deadline, but pauses at least half of the time") {
  CHECK(read(4000, 2ms) <= ScanPace::kWhole);
  CHECK(read(4000, 2ms) > ScanPace::kWhole - 1s);
  CHECK(read(10'000, 2ms) == 10'000 * 2ms + 9'999 * 2ms);
}
