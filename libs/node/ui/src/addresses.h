#pragma once

#include <string>
#include <string_view>

#include "truss/ui/overview.h"

/// Builds the commands and links that the page suggests, with this cluster's addresses. The
/// addresses come from users, so commands quote them for the shell.
namespace truss::ui {

/// Returns `etcdctl --endpoints … WORDS` for the voting members that this member is connected to.
std::string etcdctl(const Overview& now, std::string_view words);
/// Returns the command that asks every member for its status. It works without a leader.
std::string status_command(const Overview& now);
std::string disk_doctor(const Overview& now);
std::string network_doctor(const Overview& now);

/// Fills in Member::page. Members do not publish their metrics URLs, so this assumes that the other
/// members are configured like this one.
/// \param visited  scheme, host and port at which this page was requested
/// \param on_client_urls  whether this member serves the page on its client URLs
void link_members(Overview& now, std::string_view visited, bool on_client_urls);

}  // namespace truss::ui
