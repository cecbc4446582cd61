#pragma once

#include <cstddef>

#include "truss/wal/scan.h"

namespace truss::wal {

/// Whether a crash, or a read of the WAL while it is written, can cause `fault` in a WAL of so many
/// `segments`.
inline bool may_be_unfinished_write(const inspect::Fault& fault, std::size_t segments) {
  using enum inspect::FaultKind;
  // The last record of a segment extends the file, and can lack both its end and the new file size.
  const bool beyond_end = fault.kind == kCutShort || (fault.kind == kBadLength && !fault.resumed);
  return fault.segment + 1 == segments && fault.begin > 0 &&
         (fault.kind == kTornTail || fault.kind == kZeroFill || beyond_end);
}

}  // namespace truss::wal
