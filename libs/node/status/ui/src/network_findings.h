#pragma once

#include <string>
#include <vector>

#include "truss/ui/overview.h"

/// Checks the links between all pairs of running members. The round-trip time of a link is the
/// longer one of the times that its two members report (see RoundTrips).
namespace truss::ui {

/// Appends one finding if any link is slow.
void add_slow_links(const Overview& now, std::vector<Finding>& out);
/// Lists the links that neither member reports, as in `s2 to s3`. It is empty if there are none.
std::string unmeasured_links(const Overview& now);

}  // namespace truss::ui
