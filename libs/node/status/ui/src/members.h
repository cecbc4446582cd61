#pragma once

#include <functional>
#include <optional>
#include <string>

#include "truss/ui/overview.h"

/// Pure functions that answer questions about the members of an Overview.
namespace truss::ui {

/// Returns the shortened name, or the ID of a member that has never started.
std::string display_name(const Member& member);
/// Returns the names of the selected members, comma-separated. It is empty if there are none.
std::string member_names(const Overview& now, const std::function<bool(const Member&)>& selected);

/// Whether the member is connected, and has responded to the latest survey.
bool responds(const Member& member);
/// Returns the number of voting members that form a quorum.
std::size_t quorum_size(const Overview& now);

/// Returns the size of the member's database as a fraction of its quota, or nullopt if the member
/// has no quota or either figure is unknown.
std::optional<double> quota_use(const Member& member);

/// Formats a result of quota_use() as a percentage, which can exceed 100%.
std::string quota_use_text(double use);

bool is_slow_round_trip(const Overview& now, double seconds);
/// Returns the round-trip time from `from` to `to`, in seconds. If `to` does not respond, only a
/// time that is long enough to be the reason counts. A shorter one is out of date.
std::optional<double> round_trip(const Member& from, const Member& to);
/// Returns the round-trip time from the local member to `to`, in seconds.
std::optional<double> local_round_trip(const Overview& now, const Member& to);

}  // namespace truss::ui
