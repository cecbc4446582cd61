#pragma once

#include <string>

#include "truss/common/file_system.h"

/// Turns a salvaged database into a snapshot.
namespace truss::boltctl {

/// Cuts off the unused end, and appends the SHA-256 hash that turns a database file into a
/// snapshot.
Result<> seal(File& image);

}  // namespace truss::boltctl
