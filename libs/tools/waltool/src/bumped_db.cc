#include "bumped_db.h"

#include "truss/apply/offline_apply.h"
#include "truss/common/file_writes.h"
#include "truss/common/own_files.h"
#include "truss/waltool/repair.h"

namespace truss::waltool {

Result<std::int64_t> write_bumped_db(FileSystem& fs, Process& process, const DataDir& dir,
                                     const Evidence& evidence, const RememberPlan& plan,
                                     const std::string& path) {
  const IndexRange unapplied{raft::Index(evidence.db->meta.consistent_index + 1), plan.last};
  if (const Result<> copied = copy_and_sync(fs, dir.db, path); !copied)
    return fail("--bump-revision needs a copy of the database", copied.error());
  ThreadRuntime runtime;
  NullLogger logger;
  const apply::OfflineDatabase db{runtime, fs, process, logger, path};
  if (unapplied.first <= unapplied.last)
    TRUSS_TRY(apply::apply_offline(db, entry_source(fs, dir, evidence, unapplied)));
  return apply::bump_database(db, plan.bump_revision);
}

}  // namespace truss::waltool
