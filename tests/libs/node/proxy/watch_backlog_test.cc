#include "watch_backlog.h"

#include <doctest/doctest.h>

#include <string>

namespace truss::proxy {
namespace {

TEST_CASE("a client's backlog is bounded in bytes and in responses") {
  const auto capacity = [](std::size_t size, bool is_live) {
    WatchBacklog backlog(std::make_shared<mvcc::BurstBudget>([size] { return size; }));
    const SharedBytes response = SharedBytes::copy(std::string(size, 'v'));
    std::size_t count = 0;
    for (; backlog.has_room(is_live); ++count) backlog.push({response});
    CHECK_FALSE(backlog.is_short());
    return count;
  };
  CHECK(capacity(1 << 20, false) == 32);
  CHECK(capacity(1 << 20, true) == 256);
  CHECK(capacity(100'000, true) == 1025);
  CHECK(capacity(100, true) == 16384);
}

TEST_CASE("backlogs share one budget, which a departing client frees") {
  const auto budget = std::make_shared<mvcc::BurstBudget>([] { return 8; });
  WatchBacklog staying(budget);
  {
    WatchBacklog departing(budget);
    departing.push({SharedBytes::copy("first")});
    staying.push({SharedBytes::copy("second")});
    CHECK_FALSE(staying.has_room(true));
  }
  CHECK(staying.pop().bytes.view() == "second");
  staying.push({SharedBytes::copy("third")});
  CHECK(staying.has_room(true));
}

}  // namespace
}  // namespace truss::proxy
