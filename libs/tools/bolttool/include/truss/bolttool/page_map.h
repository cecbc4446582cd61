#pragma once

#include <string>

#include "truss/bolttool/census.h"

namespace truss::bolttool {

/// Returns an SVG image of the pages and their uses.
std::string draw_map(const Image& image, const Census& census);

}  // namespace truss::bolttool
