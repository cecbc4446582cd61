#pragma once

#include <string>

#include "truss/peertool/report.h"

namespace truss::peertool {

/// Renders the tables of a measurement between two hosts, followed by its conclusions.
std::string link_text(const Report& report, tool::Format format);

}  // namespace truss::peertool
