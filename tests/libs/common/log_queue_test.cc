#include "log_queue.h"

#include <doctest/doctest.h>

#include <future>
#include <vector>

using namespace truss;

namespace {

constexpr Duration kEndlessPatience = std::chrono::hours(1);

struct RecordedOutput {
  LogQueue::Output output() {
    return {[this](LogLevel, const std::string& line) {
              unblocked.wait();
              lines.push_back(line);
            },
            [this](std::uint64_t count) { lost += count; }};
  }

  std::promise<void> unblock;
  std::shared_future<void> unblocked = unblock.get_future().share();
  std::vector<std::string> lines;
  std::uint64_t lost = 0;
};

}  // namespace

TEST_CASE("a line is written when push returns, if the output is responsive") {
  RecordedOutput recorded;
  recorded.unblock.set_value();
  LogQueue queue(recorded.output(), {kEndlessPatience, kEndlessPatience});
  queue.push(LogLevel::kInfo, "one");
  CHECK(recorded.lines == std::vector<std::string>{"one"});
}

TEST_CASE("a stalled log output blocks nobody, and the dropped lines are counted") {
  constexpr std::size_t kLines = 1000;
  RecordedOutput recorded;
  {
    LogQueue queue(recorded.output(), {std::chrono::milliseconds(1), kEndlessPatience, 20});
    for (std::size_t i = 0; i < kLines; ++i) queue.push(LogLevel::kWarn, std::to_string(i));
    recorded.unblock.set_value();
  }
  REQUIRE(recorded.lines.size() > 2);
  CHECK(recorded.lines[2] == "2");
  CHECK(recorded.lost > 0);
  CHECK(recorded.lines.size() + recorded.lost == kLines);
}
