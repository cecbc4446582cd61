#pragma once

#include <vector>

#include "truss/ui/overview.h"

namespace truss::ui {

/// Adds one finding for each file that has a certificate which has expired or expires soon.
void add_expiring_certificates(const Overview& now, std::vector<Finding>& out);

}  // namespace truss::ui
