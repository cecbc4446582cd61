#pragma once

#include <string>
#include <vector>

#include "truss/wal/wal.h"

namespace truss::wal {

/// Appends `point`. A full list first drops every second point, so recent points stay dense.
void add_resume_point(std::vector<ResumePoint>& points, const ResumePoint& point);

/// Returns the bytes at kResumePointOffset in the file of the sync record.
std::string encode_resume_point(const ResumePoint& point);

}  // namespace truss::wal
