#pragma once

#include "truss/common/error.h"

namespace truss::archive {

/// Returns whether a failed read says something about that object only: it is corrupt, in cold
/// storage, denied, or on a bad sector. Other errors concern the store or the whole archive.
inline bool concerns_one_object(const Error& error) {
  const Code code = error.code;
  return code != Code::kDeadlineExceeded && code != Code::kUnauthenticated &&
         code != Code::kFailedPrecondition && code != Code::kCanceled &&
         code != Code::kResourceExhausted;
}

}  // namespace truss::archive
