#pragma once

#include <cstddef>
#include <vector>

#include "truss/top/report.h"

namespace truss::top {

inline constexpr std::size_t kMaxNoisy = 3;

/// Whether the reader of a report may see identities and key names.
enum class Names : bool { kHidden, kShown };

/// Returns at most kMaxNoisy noisy clients, the worst first. Has no side effects.
///
/// A client is noisy if one of its rates, over the recent window or the last minute, exceeds what a
/// Kubernetes API server of a large and calm cluster needs. Lower limits apply to a client that
/// uses ten times as much as the median of many clients. Being the only or the busiest client is
/// never enough. With Names::kHidden, the result contains no identity and no prefix.
std::vector<Noisy> find_noisy(const Load& load, Names names = Names::kShown);

}  // namespace truss::top
