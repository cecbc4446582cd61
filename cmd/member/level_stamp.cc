#include "level_stamp.h"

#include <string>

namespace truss::member {
namespace {

// packaging/stamp-level finds this text in the linked program and replaces the dashes. The array is
// volatile so that the compiler reads it at run time and makes no other copy of it.
const volatile char kLevelStamp[] = "truss-level-stamp=---";

}  // namespace

std::optional<cluster::CompatLevel> stamped_level() {
  std::string stamp;
  for (std::size_t i = 0; i + 1 < sizeof(kLevelStamp); ++i) stamp += char{kLevelStamp[i]};
  return cluster::parse_compat_level(stamp.substr(stamp.find('=') + 1));
}

}  // namespace truss::member
