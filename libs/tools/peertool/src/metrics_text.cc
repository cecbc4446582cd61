#include "metrics_text.h"

#include <algorithm>
#include <cmath>

namespace truss::peertool {

CumulativeCounts growth(const CumulativeCounts& before, const CumulativeCounts& after) {
  if (count_of(before) > count_of(after)) return after;
  CumulativeCounts out = after;
  for (auto& [bound, count] : out) {
    const auto found = before.find(bound);
    if (found != before.end()) count = std::max(count - found->second, 0.0);
  }
  return out;
}

double count_of(const CumulativeCounts& counts) {
  return counts.empty() ? 0 : counts.rbegin()->second;
}

double quantile_of(const CumulativeCounts& counts, double share) {
  const double rank = share * count_of(counts);
  double low = 0;
  double below = 0;
  if (rank <= 0) return 0;
  for (const auto& [bound, count] : counts) {
    if (count >= rank) {
      if (std::isinf(bound)) return low;
      return count > below ? low + (bound - low) * (rank - below) / (count - below) : bound;
    }
    low = bound;
    below = count;
  }
  return low;
}

}  // namespace truss::peertool
