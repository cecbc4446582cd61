#pragma once

#include <string>
#include <vector>

#include "truss/ui/overview.h"

namespace truss::ui {

/// Returns the members that have an alarm of this kind, comma-separated. It is empty if none has.
std::string alarmed_members(const Overview& now, AlarmKind kind);

/// Appends the findings about the NOSPACE alarm, the members' quotas, and this member's disk and
/// database file, the most severe first. Each command appears once, in the order in which to run
/// it.
void add_space_findings(const Overview& now, std::vector<Finding>& out);

}  // namespace truss::ui
