#pragma once

#include "format/object.h"
#include "truss/common/error.h"

namespace truss::archive {

/// Returns whether a failed read says something about that object only: it is corrupt, in cold
/// storage, denied, or on a bad sector. Other errors may concern the store or the whole archive.
inline bool concerns_one_object(const Error& error) {
  const Code code = error.code;
  return code != Code::kDeadlineExceeded && code != Code::kUnauthenticated &&
         code != Code::kFailedPrecondition && code != Code::kCanceled &&
         code != Code::kResourceExhausted;
}

/// Returns whether one broken object and an outage of the whole store can both cause the error, as
/// they can a server error, a timeout or a reset connection.
inline bool may_be_outage(Code code) {
  return code == Code::kDeadlineExceeded || code == Code::kResourceExhausted;
}

/// Returns whether the store works although the read of `failed` has failed. It distinguishes a
/// broken object from an outage by reading the archive's newest segment.
inline bool serves_other_objects(Store& store, const ObjectId& failed, const ObjectId& newest) {
  if (failed == newest) return false;
  const auto header = read_header(store, newest);
  return header || concerns_one_object(header.error());
}

}  // namespace truss::archive
