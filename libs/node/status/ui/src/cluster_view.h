#pragma once

#include <cstdint>
#include <vector>

#include "truss/api/usage.h"
#include "truss/top/noisy.h"
#include "truss/top/report.h"
#include "truss/ui/overview.h"

/// Pure functions that assemble the view of the cluster from the members' reports.
namespace truss::ui {

/// Converts a member's accounting, and escapes its names.
top::Load load_of(const api::UsageReport& usage);

/// What the other members reported in one survey.
struct PeerReports {
  /// This member's commit index before the survey. A later index would count the entries that were
  /// committed during the survey as lag.
  std::uint64_t committed = 0;
  std::vector<top::MemberReport> reports{};
};

/// Adds the members' states and lags, the load, the noisy clients and the events to `now`, whose
/// list of members must be filled in. With Names::kHidden, it adds no identity and no prefix.
void add_cluster(const top::MemberReport& own, const PeerReports& peers, top::Names names,
                 Overview& now);

/// Returns the part of `now` that /top and `peerbench top` show.
top::Report report_of(const Overview& now);

}  // namespace truss::ui
