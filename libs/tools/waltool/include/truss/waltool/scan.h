#pragma once

#include "truss/wal/scan.h"

namespace truss::waltool {

/// `walctl` reads a corrupt WAL with the same code as a member that repairs itself.
using namespace wal::inspect;

}  // namespace truss::waltool
