#pragma once

#include <cstdint>
#include <string>

#include "truss/common/error.h"

/// The flags `--bump-revision` and `--mark-compacted`, as `member --force-new-cluster` offers them,
/// with the meaning that `etcdutl snapshot restore` gives them. For the tools, see recovery_rule.h.
/// A recovery can lose writes, and without the flags, new writes then reuse the revisions of the
/// lost ones. Thread: any.
namespace truss::cluster {

/// The flags as messages recommend them. A billion covers a week at 1,500 writes per second.
inline constexpr const char* kRevisionBumpFlags = "--bump-revision 1000000000 --mark-compacted";

/// Returns the warning for a recovery that does not raise the revision.
inline std::string revision_reuse_warning() {
  return std::string(
             "if this recovery loses writes, new writes reuse revisions that clients have seen, "
             "and clients that cache keys, such as Kubernetes, keep wrong data; recover with ") +
         kRevisionBumpFlags + ", or restart all such clients";
}

/// Validates the two flags. Errors: kInvalidArgument.
inline Result<> check_revision_bump(std::uint64_t bump, bool mark_compacted) {
  if ((bump > 0) != mark_compacted) {
    return fail(Code::kInvalidArgument,
                "--bump-revision and --mark-compacted must be used together: otherwise, watchers "
                "would not know that they must reload their data");
  }
  if (bump <= std::uint64_t{INT64_MAX} / 2) return {};
  return fail(Code::kInvalidArgument,
              "--bump-revision " + std::to_string(bump) +
                  " is too large: it leaves too few revisions for future writes");
}

}  // namespace truss::cluster
