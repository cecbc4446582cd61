#pragma once

#include <sstream>
#include <string>

#include "truss/peertool/profile.h"

/// Writes a profile as a user would, without losing precision.
inline std::string profile_json(const truss::peertool::Profile& profile) {
  std::ostringstream out;
  out.precision(17);
  out << std::showpoint << R"({"heartbeats_per_second": )" << profile.heartbeats_per_second
      << R"(, "appends_per_second": )" << profile.appends_per_second << R"(, "posts_per_second": )"
      << profile.posts_per_second << R"(, "append_sizes": [)";
  const char* separator = "";
  for (const auto& size : profile.append_sizes) {
    out << separator << R"({"bytes": )" << size.bytes << R"(, "weight": )" << size.weight << "}";
    separator = ", ";
  }
  return out.str() + "]}";
}
