#pragma once

#include "truss/cluster/recovery_rule.h"
#include "truss/tool/command.h"
#include "truss/tool/next.h"

namespace truss::waltool {

/// Adds the flags that chosen_bump() interprets. `flags` must outlive `command`.
inline void add_revision_options(tool::Command& command, cluster::RevisionFlags& flags) {
  command
      .flag("--keep-revisions",
            "keep the revision numbers and the key history. If writes were lost, new writes reuse "
            "their revisions, and every client that watches or caches keys must be restarted",
            &flags.keep)
      .option("--bump-revision", "N",
              "raise the revision by N, so that new writes do not reuse the revisions of lost "
              "writes; use the same N for every member (default: one billion)",
              &flags.bump)
      .flag("--mark-compacted",
            "mark all earlier revisions as compacted, so that watch clients reload their data; "
            "this is the default, and the flag is accepted for compatibility with etcdutl",
            &flags.mark_compacted);
}

/// Returns cluster::recovery_bump() for the running command line. Errors: kInvalidArgument, also
/// for the values with which etcdutl keeps the revisions, because they would have no effect.
inline Result<std::uint64_t> chosen_bump(const cluster::RevisionFlags& flags) {
  const bool no_bump = flags.bump == 0 && tool::was_given("--bump-revision");
  // was_given() ignores a flag that is set to false.
  const bool no_mark = !flags.mark_compacted && !tool::with_typed({}, "--mark-compacted").empty();
  if (flags.keep || (!no_bump && !no_mark)) return cluster::recovery_bump(flags);
  return fail(Code::kInvalidArgument,
              std::string(no_bump ? "--bump-revision 0" : "--mark-compacted=false") +
                  " cannot turn off the default; to keep the revisions and the key history, pass "
                  "--keep-revisions instead");
}

}  // namespace truss::waltool
