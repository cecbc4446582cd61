#include "truss/common/go_sort.h"

#include <doctest/doctest.h>

#include <array>

// What is expected was printed by go_sort_digests.go, under Go 1.19 and Go 1.26.
namespace {

using truss::GoRelease;
using SortedNumbers = std::vector<std::size_t>;

SortedNumbers order_by_go(const SortedNumbers& values, GoRelease go) {
  const auto less = [&](std::size_t a, std::size_t b) { return values[a] < values[b]; };
  return truss::go_sort_order(values.size(), less, go);
}

/// Of the orders of all lengths, for each shape of input: few values, many, sorted but for the
/// last, falling, a saw, sorted but for some.
SortedNumbers digests_by_go(GoRelease go) {
  SortedNumbers out;
  for (std::size_t shape = 0; shape < 6; ++shape) {
    std::uint32_t digest = 0;
    std::uint32_t state = 0;
    for (std::size_t n = 0; n < 300; ++n) {
      SortedNumbers values(n);
      for (std::size_t i = 0; i < n; ++i) {
        state = state * 1664525 + 1013904223;
        const std::size_t r = state >> 16;
        values[i] = std::array{r % 3, r % 40, i / 3, (n - i) * 9 / 10, i % 7, i / 2}[shape];
        if ((shape == 2 && i == n - 1) || (shape == 5 && r % 50 == 0))
          values[i] = r / 50 % (n / 3 + 1);
      }
      for (const std::size_t at : order_by_go(values, go))
        digest = digest * 31 + static_cast<std::uint32_t>(at);
    }
    out.push_back(digest);
  }
  return out;
}

}  // namespace

TEST_CASE("equal items end up where Go puts them") {
  CHECK(digests_by_go(GoRelease::k119) ==
        SortedNumbers{121648388, 1285858250, 3084938780, 1963846960, 1055109862, 3699063464});
  CHECK(digests_by_go(GoRelease::kCurrent) ==
        SortedNumbers{3020445276, 4005948280, 3084938780, 1963846960, 1088497316, 3699063464});
}

TEST_CASE("equal items end up where Go puts them, when every pivot is a bad one") {
  CHECK(order_by_go({32, 25, 48, 48, 35, 48, 11, 30, 33, 48, 34, 48, 1,  3,  48, 4,
                     7,  48, 5,  10, 48, 12, 29, 48, 2,  31, 8,  6,  9,  48, 13, 48,
                     48, 28, 27, 26, 0,  24, 23, 22, 21, 20, 19, 18, 17, 16, 15, 14},
                    GoRelease::kCurrent) ==
        SortedNumbers{36, 12, 24, 13, 15, 18, 27, 16, 26, 28, 19, 6,  21, 30, 47, 46,
                      45, 44, 43, 42, 41, 40, 39, 38, 37, 1,  35, 34, 33, 22, 7,  25,
                      0,  8,  10, 4,  20, 29, 11, 31, 23, 2,  9,  32, 3,  17, 5,  14});
}
