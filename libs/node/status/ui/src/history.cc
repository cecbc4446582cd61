#include "history.h"

#include <numeric>

namespace truss::ui {
namespace {

/// Estimates the quantile `part` (0 to 1) in seconds, by linear interpolation within its bucket.
double quantile(const DurationCounts::Sample& counts, std::uint64_t all, double part) {
  const double rank = part * static_cast<double>(all);
  double upper = std::chrono::duration<double>(counts.first).count();
  double lower = 0;
  double seen = 0;
  for (std::size_t i = 0; i < counts.bounds; ++i) {
    const auto here = static_cast<double>(counts.counts[i]);
    if (here > 0 && seen + here >= rank) return lower + (upper - lower) * (rank - seen) / here;
    seen += here;
    lower = upper;
    upper *= 2;
  }
  return lower;  // the quantile is above the last bucket, so this is a lower bound
}

}  // namespace

Latency latency_between(const DurationCounts::Sample& before, const DurationCounts::Sample& after) {
  DurationCounts::Sample between = after;
  for (std::size_t i = 0; i < between.counts.size(); ++i) between.counts[i] -= before.counts[i];
  const auto all = std::accumulate(between.counts.begin(), between.counts.end(), std::uint64_t{0});
  if (all == 0) return {};
  const std::uint64_t above_last_bucket = between.counts[between.bounds];
  return {all, quantile(between, all, 0.5), quantile(between, all, 0.99),
          above_last_bucket * 100 > all};
}

void History::add(Sample sample) {
  // Samples from the WAL replay are no baseline for rates, so the history restarts after them.
  if (!samples_.empty() && samples_.back().starting) samples_.clear();
  samples_.push_back(std::move(sample));
  if (samples_.size() > kSamples) samples_.pop_front();
}

History History::with(Sample sample) const {
  constexpr Duration kMinSampleGap = kInterval / 5;  // rates over shorter periods are too noisy
  History out = *this;
  if (samples_.size() < 2 || sample.at - samples_.back().at > kMinSampleGap)
    out.add(std::move(sample));
  return out;
}

std::vector<ChartPoint> History::points() const {
  std::vector<ChartPoint> out;
  for (std::size_t i = 1; i < samples_.size(); ++i) {
    const Sample& before = samples_[i - 1];
    const Sample& after = samples_[i];
    const double seconds = std::chrono::duration<double>(after.at - before.at).count();
    if (seconds <= 0) continue;
    out.push_back({static_cast<double>(after.writes - before.writes) / seconds,
                   static_cast<double>(after.reads - before.reads) / seconds,
                   latency_between(before.log_syncs, after.log_syncs).p99, after.file_bytes});
  }
  return out;
}

}  // namespace truss::ui
