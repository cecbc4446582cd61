#pragma once

#include <string>

#include "truss/common/file_system.h"
#include "truss/waltool/advice.h"

/// Collects what advise() needs to know. These functions take no lock and write nothing. A file
/// that they cannot read makes the advice more cautious.
namespace truss::waltool {

struct Judgement;

/// The operator's arguments.
struct GivenPaths {
  std::string path;  ///< a data directory, a part of one, or any database file
  std::string wal_dir{};
};

/// Returns the situation after a verdict.
Situation situation_of(FileSystem& fs, const GivenPaths& given, const Evidence& evidence,
                       const Judgement& judgement);

/// Returns the situation after another finding, and reads the membership if that matters. A corrupt
/// file that is a member's database becomes Finding::kUnjudged.
/// \param salvaged  the result of a salvage, which may have the only readable list of members
Situation situation_of(FileSystem& fs, const GivenPaths& given, Finding finding,
                       const std::string& salvaged = "");

inline Advice advice_for_corrupt_file(FileSystem& fs, const std::string& path) {
  return advise(situation_of(fs, {path}, Finding::kCorruptFile));
}

}  // namespace truss::waltool
