#include "snapshots/send_pace.h"

#include <doctest/doctest.h>

#include <functional>
#include <utility>

/// Snapshot transfers that compete with WAL syncs, on a disk that is modelled by a formula.
using namespace truss;
using namespace truss::server;

namespace {

constexpr std::size_t kPiece = 256 << 10;
constexpr double kMiB = 1 << 20;

/// Advances time by one millisecond. The WAL syncs every 10 ms, and the network carries 400 MiB/s.
struct Disk {
  explicit Disk(std::function<double(double)> sync) : sync_ms(std::move(sync)) {}

  void run(int ms, bool sending) {
    for (int i = 0; i < ms; ++i) {
      now += std::chrono::milliseconds(1);
      if (i % 100 == 0) {
        rate = static_cast<double>(sent - sent_before) / kMiB * 10;
        sent_before = sent;
      }
      if (i % 10 == 0) {
        ++syncs.count;
        syncs.seconds += sync_ms(rate) / 1000;
      }
      pace.update(now);
      for (std::size_t room = static_cast<std::size_t>(400 * kMiB / 1000);
           sending && room >= kPiece / 4;) {
        if (pace.hold_back(now, kPiece / 4) > Duration{}) break;
        room -= kPiece / 4;
        sent += kPiece / 4;
      }
    }
  }
  /// Runs the model and returns the send rate in MiB/s and the sync duration in milliseconds.
  std::pair<double, double> sends_for(int ms) {
    const std::uint64_t before = sent;
    const SendPace::Syncs were = syncs;
    run(ms, true);
    return {static_cast<double>(sent - before) / kMiB * 1000 / ms,
            (syncs.seconds - were.seconds) * 1000 / static_cast<double>(syncs.count - were.count)};
  }

  /// Gives the duration of a sync in milliseconds for a send rate in MiB/s.
  std::function<double(double)> sync_ms;
  MonoTime now{std::chrono::hours(1)};
  SendPace::Syncs syncs;
  std::uint64_t sent = 0;
  std::uint64_t sent_before = 0;
  double rate = 0;
  SendPace pace{[this] { return syncs; }};
};

}  // namespace

TEST_CASE("a transfer that slows WAL syncs is throttled, but still progresses") {
  Disk disk([](double mib_per_second) { return 10 + mib_per_second / 5; });  // 85 ms at full speed
  disk.run(10'000, false);
  disk.run(2'000, true);
  const std::pair<double, double> rate_and_sync = disk.sends_for(20'000);
  CHECK(rate_and_sync.first > 10);
  CHECK(rate_and_sync.second < 20);
  // Nothing else needs the disk any more.
  disk.sync_ms = [](double) { return 10; };
  disk.run(5'000, true);
  CHECK(disk.sends_for(1'000).first > 300);
}

TEST_CASE("a transfer is not throttled while syncs stay short") {
  Disk disk([](double mib_per_second) { return 1 + mib_per_second / 50; });
  disk.run(10'000, false);
  CHECK(disk.sends_for(1'000).first > 350);
}

TEST_CASE("a permanently slow disk does not throttle a transfer forever") {
  Disk disk([](double) { return 10; });
  disk.run(10'000, false);
  disk.sync_ms = [](double) { return 100; };
  disk.run(5'000, true);
  const double at_first = disk.sends_for(1'000).first;
  CHECK(at_first < 100);
  CHECK(at_first >= 0.9);
  disk.run(120'000, true);
  CHECK(disk.sends_for(1'000).first > 300);
}
