#pragma once

#include <cstdint>
#include <functional>

#include "state/this_member.h"
#include "truss/raft/storage.h"

namespace truss::server {

/// Knows whether this member's keys are still those of a restore. The log cannot show that for
/// long, because health checks add entries, and a raft snapshot soon replaces its beginning. The
/// restored revision is therefore kept in the file `member/authoritative`. Executor: raft.
class RestorePoint {
 public:
  using CurrentRevision = std::function<std::int64_t()>;

  /// `restored` says whether `log` begins at a restore. Records the revision if only startup
  /// entries follow, and otherwise loads the recorded one.
  RestorePoint(const ThisMember& member, const raft::MemoryStorage& log, bool restored,
               CurrentRevision current);

  /// Whether the member was restored, and has applied no write to a key since.
  bool is_current();

 private:
  const CurrentRevision current_;
  std::int64_t revision_ = 0;  ///< 0 if there is no restore to protect
};

}  // namespace truss::server
