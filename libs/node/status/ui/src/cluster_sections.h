#pragma once

#include "html.h"
#include "truss/ui/overview.h"

/// The sections of the page that describe the whole cluster.
namespace truss::ui {

Html members_section(const Overview& now);
/// The traffic and the request latency of the last hour.
Html traffic_sections(const Overview& now);
/// The top clients and the top prefixes.
Html usage_sections(const Overview& now);
Html events_section(const Overview& now);

}  // namespace truss::ui
