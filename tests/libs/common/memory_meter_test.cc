#include "truss/common/memory_meter.h"

#include <doctest/doctest.h>

#include <map>
#include <string>
#include <vector>

#include "truss/common/bytes.h"
#include "truss/common/testing/sim_runtime.h"

using namespace truss;

TEST_CASE("memory meter: a buffer counts once, until its last copy is gone") {
  const std::uint64_t before = shared_bytes_in_use();
  {
    const std::vector<SharedBytes> copies(2, SharedBytes::copy(std::string(400'000, 'x')));
    CHECK(shared_bytes_in_use() == before + 400'000);
  }
  CHECK(shared_bytes_in_use() == before);
}

TEST_CASE("memory meter: the kernel reports the memory of this process") {
  const std::uint64_t before = anonymous_memory();
  const std::string block(64 << 20, 'x');
  CHECK(anonymous_memory() >= before + block.size() / 2);
}

TEST_CASE("memory meter: under gVisor, mapped files and other processes do not count") {
  testing::SimClock clock;
  std::map<std::string, std::string> files = {
      {"/proc/self/statm", "2700000 2630000 0 0 0 0 0\n"},
      {"/proc/meminfo", "MemTotal: 9000000 kB\nAnonPages:   15000 kB\nMapped: 8000 kB\n"},
      {"/proc/self/smaps",
       "Rss: 10485760 kB\nAnonymous: 0 kB\nRss: 30000 kB\nAnonymous:  30000 kB\n"
       "Rss: 10000 kB\nAnonymous:  10000 kB\nAnonHugePages: 0 kB\n"}};
  MemoryMeter meter(clock, [&](const char* path) { return files[path]; });
  CHECK(meter.anonymous_bytes() == 15'000 << 10);

  files["/proc/meminfo"] = "MemTotal: 9000000 kB\nAnonPages:  900000 kB\n";
  clock.advance(std::chrono::seconds(1));
  CHECK(meter.anonymous_bytes() == 40'000 << 10);

  // Growth shows immediately, without another reading of smaps.
  files["/proc/meminfo"] = "MemTotal: 9000000 kB\nAnonPages:  905000 kB\n";
  CHECK(meter.anonymous_bytes() == 45'000 << 10);

  files.clear();
  CHECK(meter.anonymous_bytes() == 0);
}
