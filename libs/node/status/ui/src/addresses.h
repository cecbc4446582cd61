#pragma once

#include <string>
#include <string_view>

#include "truss/ui/overview.h"

/// Builds the commands and links that the page suggests, with this cluster's addresses. The
/// addresses come from users, so commands quote them for the shell.
namespace truss::ui {

/// Returns `etcdctl --endpoints … WORDS` for the voting members that respond.
std::string etcdctl(const Overview& now, std::string_view words);
/// Returns the command that asks every member for its status. It works without a leader.
std::string status_command(const Overview& now);
/// Returns the command that compacts up to the revision that is current when the command runs.
std::string compact_command(const Overview& now);
std::string defrag_command(const Overview& now);
std::string move_leader_command(const Overview& now, const Member& successor);
/// Returns the command that measures the size of each key prefix on this member.
std::string sizes_command(const Overview& now);
std::string top_command(const Overview& now);
std::string disk_doctor(const Overview& now);
std::string network_doctor(const Overview& now);

/// Fills in Member::page for the other members that report a page which a visitor can reach.
/// \param on_client_url  whether the visitor uses a client URL, and should stay on client URLs
void link_members(Overview& now, bool on_client_url);

}  // namespace truss::ui
