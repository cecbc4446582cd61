#pragma once

#include <optional>

#include "truss/cluster/release.h"

namespace truss::member {

/// Returns the compatibility level that `packaging/stamp-level` wrote into this program's file, or
/// nullopt for plain `member`. See docs/decisions/0027-etcd-artifacts.md.
std::optional<cluster::CompatLevel> stamped_level();

}  // namespace truss::member
