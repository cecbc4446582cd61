#pragma once

#include "truss/common/check.h"

namespace truss {

#ifdef TRUSS_DEBUG_CHECKS
inline constexpr bool kDebugChecks = true;
#else
inline constexpr bool kDebugChecks = false;
#endif

}  // namespace truss

/// Like TRUSS_CHECK, but only the sanitizer builds evaluate it. Use it only in source files, and
/// only for state that the code has derived itself, never for input from a disk, peer or client.
#define TRUSS_DCHECK(...)                                \
  do {                                                   \
    if (::truss::kDebugChecks) TRUSS_CHECK(__VA_ARGS__); \
  } while (false)
