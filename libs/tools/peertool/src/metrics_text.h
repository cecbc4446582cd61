#pragma once

#include "truss/common/metrics_reader.h"

namespace truss::peertool {

/// What was counted from the first reading to the second. A member that was started anew counts
/// from 0.
CumulativeCounts growth(const CumulativeCounts& before, const CumulativeCounts& after);
/// The samples of such a histogram.
double count_of(const CumulativeCounts& counts);
/// A quantile, straight between the bounds of its bucket, as Prometheus computes it; 0 without
/// samples. Above the last finite bound it is that bound.
double quantile_of(const CumulativeCounts& counts, double share);

}  // namespace truss::peertool
