#pragma once

#include "truss/top/text.h"

/// The page formats numbers as `peerbench top` does.
namespace truss::ui {

using top::count_text;
using top::plural;
using top::rate_text;
using top::shortened;

}  // namespace truss::ui
