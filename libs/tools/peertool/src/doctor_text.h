#pragma once

#include <string>

#include "truss/peertool/doctor.h"

namespace truss::peertool {

/// Renders a summary for one screen, or in the table format every measure and limit.
std::string doctor_text(const Diagnosis& diagnosis, tool::Format format);

}  // namespace truss::peertool
