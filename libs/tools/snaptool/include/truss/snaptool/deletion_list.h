#pragma once

#include <string>
#include <vector>

#include "truss/snaptool/deletions.h"

/// Turns the revisions that deleted keys into the deletions from which a user chooses.
namespace truss::snaptool {

/// Parses `REVISION` or `FIRST..LAST`. *Errors:* kInvalidArgument, also if a bound is missing.
Result<RevisionRange> parse_revision_range(const std::string& text);
/// Returns the text that parse_revision_range() accepts.
std::string revision_range_text(RevisionRange range);

/// Kubernetes deletes a namespace's objects at one revision each. This function replaces the
/// revisions between a namespace's deletionTimestamp and its removal with one Deletion. They stay
/// separate if the namespace is encrypted, the user may not read it, or its deletionTimestamp has
/// been compacted. `deletions` and the result are in ascending order.
/// *Errors:* those of the member.
Result<std::vector<Deletion>> join_namespace_deletions(MemberReader member,
                                                       std::vector<Deletion> deletions);

}  // namespace truss::snaptool
