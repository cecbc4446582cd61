#include "truss/common/go_duration.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <utility>

namespace truss {
namespace {

TEST_CASE("durations are parsed as in Go") {
  const std::pair<const char*, std::int64_t> rows[] = {{"0", 0},
                                                       {"1h30m", 5'400'000'000'000},
                                                       {"1.5s", 1'500'000'000},
                                                       {"0.1s", 100'000'000},
                                                       {"-2us", -2'000},
                                                       {"+2\u00b5s", 2'000},
                                                       {"100ms", 100'000'000},
                                                       {"2h0m0s", 7'200'000'000'000},
                                                       {".5s", 500'000'000},
                                                       {"5.s", 5'000'000'000},
                                                       {"1.5ns1.5ns", 2},
                                                       {"0.93650312760071320013m", 56'190'187'656},
                                                       {"9223372036854775807ns", INT64_MAX}};
  for (const auto& row : rows) {
    const auto& text = row.first;
    CAPTURE(text);
    REQUIRE(parse_go_duration(text));
    CHECK(parse_go_duration(text)->count() == row.second);
  }
  for (const char* bad : {"", "-", "5", "s", "5x", "1h 2m", ".s", "1.2.3s", "9999999999h", "5sm",
                          "9223372036854775808ns"}) {
    CAPTURE(bad);
    CHECK_FALSE(parse_go_duration(bad));
  }
}

}  // namespace
}  // namespace truss
