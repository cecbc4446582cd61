#include "truss/common/memory_ceiling.h"

#include <doctest/doctest.h>

#include <vector>

#include "truss/common/bytes.h"
#include "truss/common/testing/sim_runtime.h"

using namespace truss;

TEST_CASE("memory ceiling: process memory and in-flight buffers share the budget") {
  testing::SimClock clock;
  std::uint64_t held = 300'000 + shared_bytes_in_use();
  int asked = 0;
  MemoryCeiling ceiling(1'000'000 + shared_bytes_in_use(), clock, [&] {
    ++asked;
    return held;
  });
  CHECK(ceiling.room() == 700'000);
  {
    const std::vector<SharedBytes> one(2, SharedBytes::copy(std::string(400'000, 'x')));
    CHECK(ceiling.room() == 300'000);
    CHECK(ceiling.has_room(200'000));
    CHECK_FALSE(ceiling.has_room(250'000));  // a sixteenth of the limit is reserved
    CHECK_FALSE(ceiling.has_room(300'001));
    held = 2'000'000;
    CHECK(ceiling.room() == 300'000);  // usage is sampled at most ten times per second
    CHECK(asked == 1);
  }
  CHECK(ceiling.room() == 700'000);
  clock.advance(std::chrono::milliseconds(100));
  CHECK(ceiling.room() == 0);
  CHECK(asked == 2);
}

TEST_CASE("memory ceiling: 0 means no limit") {
  testing::SimClock clock;
  MemoryCeiling ceiling(0, clock, [] { return std::uint64_t{1}; });
  CHECK_FALSE(ceiling.is_set());
  CHECK(ceiling.has_room(UINT64_MAX));
}

TEST_CASE("memory ceiling: the kernel reports the memory of this process") {
  const std::uint64_t before = anonymous_memory();
  const std::string block(64 << 20, 'x');
  CHECK(anonymous_memory() >= before + block.size() / 2);
}
