#pragma once

#include "truss/server/server.h"

/// Makes a forgotten --force-new-cluster harmless. The file `member/forced` exists while the flag
/// has been set at every start since it took effect, and holds the --bump-revision that was
/// applied. Such a flag is "spent": it removes no member, and gives up no entry.
///
/// Thread: the one that starts the server.
namespace truss::server {

/// Explains to an operator why a spent flag does nothing, and how to use it again.
inline constexpr const char* kSpentForceAdvice =
    "--force-new-cluster has already taken effect, and has been set at every start since; start "
    "the member once without it, which counts even if that start finds no quorum, and set "
    "it again only for another recovery";

/// Decides what the flag means for this start, before anything reads `config`. If the flag is
/// spent, it sets `force_is_spent`, and clears `force_new_cluster` and a `bump_revision` that was
/// applied. If the flag is not set, it removes the marker, unless another process uses the
/// directory.
///
/// Errors: kFailedPrecondition, with no file changed, if the flag is spent and the cluster has
/// other voters; I/O. Durability: the removal is on disk.
Result<> review_force_flag(Config& config, const Environment& env);

/// Writes the marker if this start has forced a cluster or raised its revision.
/// Errors: I/O. Durability: the marker is on disk.
Result<> record_force_flag(const Config& config, FileSystem& files);

}  // namespace truss::server
