#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>

#include "truss/cluster/revision_bump.h"
#include "truss/common/error.h"
#include "truss/common/space_claims.h"

/// The rule of the tools that create a new cluster from old data: `snapctl restore` and `walctl
/// reset-members`. The new cluster reuses no revision, and its IDs depend on its data.
/// Thread: any.
namespace truss::cluster {

/// A billion revisions cover a week of lost writes at 1,500 writes per second.
inline constexpr std::uint64_t kDefaultRevisionBump = 1'000'000'000;

/// The flags that decide at which revision the new cluster continues.
struct RevisionFlags {
  std::uint64_t bump = 0;       ///< --bump-revision; 0 selects the default
  bool mark_compacted = false;  ///< --mark-compacted, which every bump implies
  bool keep = false;            ///< --keep-revisions
};

/// Returns the number by which the recovery raises the revision, which is 0 for --keep-revisions.
/// A recovery that raises the revision also marks the earlier ones as compacted.
/// Errors: kInvalidArgument.
inline Result<std::uint64_t> recovery_bump(const RevisionFlags& flags) {
  if (flags.keep && (flags.bump > 0 || flags.mark_compacted)) {
    return fail(Code::kInvalidArgument,
                "--keep-revisions cannot be combined with --bump-revision or --mark-compacted");
  }
  if (flags.keep) return std::uint64_t{0};
  const std::uint64_t bump = flags.bump > 0 ? flags.bump : kDefaultRevisionBump;
  TRUSS_TRY(check_revision_bump(bump, true));
  return bump;
}

/// Returns the line that a recovery, or its dry run, prints for a `bump` above 0.
inline std::string revision_bump_notice(std::uint64_t bump) {
  return "the revision is raised by " + std::to_string(bump) +
         ", and earlier revisions are marked as compacted, so that clients reload their data; "
         "--keep-revisions turns this off";
}

/// Names --keep-revisions if `error` reports a full disk. Use it for a step that only a bump needs.
inline Error with_keep_revisions_advice(Error error) {
  if (is_out_of_space(error)) {
    error.message +=
        "; raising the revision needs more disk space: free some, or pass --keep-revisions and "
        "restart all clients that cache keys";
  }
  return error;
}

/// Returns the token from which the member IDs and the cluster ID derive. `content` must identify
/// the recovered data and its new revision, and must be equal on every machine. Members that were
/// recovered from different data then reject each other.
inline std::string recovery_token(std::string token, std::initializer_list<std::string> content) {
  for (const std::string& part : content) token += "/" + part;
  return token;
}

}  // namespace truss::cluster
