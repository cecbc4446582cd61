#include "bumped_db.h"

#include "file_copy.h"
#include "truss/server/offline_apply.h"
#include "truss/waltool/repair.h"

namespace truss::waltool {

Result<std::int64_t> write_bumped_db(FileSystem& fs, Process& process, const DataDir& dir,
                                     const Evidence& evidence, const RememberPlan& plan,
                                     const std::string& path) {
  const IndexRange unapplied{raft::Index(evidence.db->meta.consistent_index + 1), plan.last};
  TRUSS_ASSIGN(const auto entries, read_entries(fs, dir, evidence, unapplied));
  if (const Result<> copied = copy_and_sync(fs, dir.db, path); !copied)
    return fail("--bump-revision needs a copy of the database", copied.error());
  ThreadRuntime runtime;
  NullLogger logger;
  const server::OfflineDatabase db{runtime, fs, process, logger, path};
  if (!entries.empty()) TRUSS_TRY(server::apply_offline(db, entries));
  return server::bump_database(db, plan.bump_revision);
}

}  // namespace truss::waltool
