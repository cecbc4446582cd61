#include "truss/measure/resampling.h"

#include <algorithm>
#include <cmath>

namespace truss::measure {
namespace {

std::vector<const Histogram*> filled(std::span<const Histogram> batches) {
  std::vector<const Histogram*> out;
  for (const Histogram& batch : batches) {
    if (!batch.empty()) out.push_back(&batch);
  }
  return out;
}

/// The quantile of as many batches as there are, drawn with replacement.
double draw(const std::vector<const Histogram*>& batches, double share, Random& random) {
  Histogram all;
  for (std::size_t i = 0; i < batches.size(); ++i)
    all.merge(*batches[random.below(batches.size())]);
  return all.quantile(share);
}

Interval percentile_interval(std::vector<double> values, double confidence) {
  std::sort(values.begin(), values.end());
  const auto at = [&](double share) {
    const double place = share * static_cast<double>(values.size() - 1);
    return values[static_cast<std::size_t>(std::lround(place))];
  };
  return {at((1 - confidence) / 2), at((1 + confidence) / 2)};
}

}  // namespace

Interval quantile_interval(std::span<const Histogram> batches, double share,
                           const ResamplingOptions& options) {
  const auto from = filled(batches);
  if (from.empty()) return {};
  SeededRandom random(options.seed);
  std::vector<double> values;
  for (std::size_t i = 0; i < options.rounds; ++i) values.push_back(draw(from, share, random));
  return percentile_interval(std::move(values), options.confidence);
}

Interval ratio_interval(std::span<const Histogram> earlier, std::span<const Histogram> later,
                        double share, const ResamplingOptions& options) {
  const auto before = filled(earlier);
  const auto after = filled(later);
  if (before.empty() || after.empty()) return {};
  SeededRandom random(options.seed);
  std::vector<double> values;
  for (std::size_t i = 0; i < options.rounds; ++i) {
    const double base = draw(before, share, random);
    values.push_back(draw(after, share, random) / std::max(base, 1.0));
  }
  return percentile_interval(std::move(values), options.confidence);
}

}  // namespace truss::measure
