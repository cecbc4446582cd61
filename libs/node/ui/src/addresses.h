#pragma once

#include <string>
#include <string_view>

#include "truss/ui/overview.h"

/// Where the page sends its reader: commands with this cluster's addresses, and the others' pages.
/// Addresses are whatever users gave, so they are quoted for the shell.
namespace truss::ui {

/// `etcdctl WORDS` for the voters that this member is connected to.
std::string etcdctl(const Overview& now, std::string_view words);
/// Asks each member for its status, which takes no leader.
std::string status_command(const Overview& now);
std::string disk_doctor(const Overview& now);
std::string network_doctor(const Overview& now);

/// Fills in Member::page. Members don't tell each other their metrics URLs, so they are taken to be
/// set up like this one.
/// \param visited  scheme, host and port under which this page was asked for
/// \param on_client_urls  whether this member serves the page on its client URLs
void link_members(Overview& now, std::string_view visited, bool on_client_urls);

}  // namespace truss::ui
