#pragma once

#include "truss/cluster/recovery_rule.h"
#include "truss/tool/command.h"

namespace truss::waltool {

/// Adds the flags that cluster::recovery_bump() interprets. `flags` must outlive `command`.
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

}  // namespace truss::waltool
