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

/// Returns the error for a time between `from` and `to`, a period in which the revisions after
/// `revision` were written at unknown times.
inline Unexpected unobserved_time(Time from, Time to, std::int64_t revision) {
  return fail(Code::kOutOfRange,
              "the archive has no times for the revisions that were written from " +
                  time_text(from) + " to " + time_text(to) +
                  ", because the archiver was down or behind, or its clock jumped; select a state "
                  "with --rev, such as --rev " +
                  std::to_string(revision) + " for the last one before that period");
}

}  // namespace truss::archive
