#pragma once

#include <string>

#include "truss/peertool/report.h"

namespace truss::peertool {

/// Renders how the stream compares with the pipeline in a report of `peerbench channels`. Returns
/// an empty string unless the highest rates of both were measured.
std::string channels_conclusions(const Report& report);
/// Renders the measurements on which those conclusions rest.
std::string channels_tables(const Report& report, tool::Format format);

}  // namespace truss::peertool
