#include "truss/measure/chart.h"

#include <doctest/doctest.h>

#include <limits>

using namespace truss::measure;

TEST_CASE("chart: an axis covers its values with a few ticks at any scale") {
  for (const double low : {0.003, 1.0, 7.0, 2.99e8, 1e9, 3e12}) {
    for (const double ratio : {1.0, 1.01, 1.3, 2.0, 3.99, 4.0, 9.0, 300.0, 1e4, 1e6}) {
      CAPTURE(low);
      CAPTURE(ratio);
      const ChartAxis logarithmic = logarithmic_axis("", low, low * ratio);
      const ChartAxis linear = linear_axis("", {low, low * ratio});
      CHECK(logarithmic.low > 0);
      CHECK(linear.low == 0);
      for (const ChartAxis* axis : {&logarithmic, &linear}) {
        CHECK(axis->low <= low * 1.000001);
        CHECK(axis->high >= low * ratio);
        CHECK(axis->ticks.size() >= 2);
        CHECK(axis->ticks.size() <= 11);
      }
    }
  }
}

TEST_CASE("chart: a linear axis ignores unknown values") {
  using Limits = std::numeric_limits<double>;
  CHECK(linear_axis("", {Limits::quiet_NaN(), 40, Limits::infinity()}).high == 40);
  CHECK(linear_axis("", {}).high == 1);
}

TEST_CASE("chart: titles stay text") {
  CHECK(draw_charts("<a>\x1b", "", {}).find(">&lt;a&gt;\\") != std::string::npos);
}
