#include "start/forced_marker.h"

#include <string>

#include "truss/common/file_writes.h"
#include "truss/recovery/commit_proof.h"
#include "truss/recovery/inspection.h"

namespace truss::server {
namespace {

constexpr std::uint64_t kMaxForcedMarkerBytes = 20;

/// Unreadable files list no voter. The start then reports or repairs them, without the flag.
bool has_other_voters(const DataDir& dir, FileSystem& files) {
  const auto log = recovery::summarize_wal(files, dir.wal);
  if (!log || !log->identity) return false;
  cluster::MemberIds voters = recovery::voters_after_replay(
      *log, recovery::last_readable_summary(files, dir.db).value_or(DbSummary()));
  voters.erase(log->identity->node_id.value());
  return !voters.empty();
}

}  // namespace

Result<> review_force_flag(Config& config, const Environment& env) {
  const DataDir dir = config.dir();
  FileSystem& files = env.files;
  if (config.force_is_spent || !exists(files, dir.forced())) return {};
  if (!config.force_new_cluster) {
    if (recovery::is_directory_in_use(dir, files)) return {};
    TRUSS_TRY(files.remove(dir.forced()));
    return files.sync_dir(dir.member);
  }
  if (has_other_voters(dir, files)) {
    return fail(Code::kFailedPrecondition,
                dir.data + ": refusing to remove the cluster's other voters: " + kSpentForceAdvice);
  }
  config.force_new_cluster = false;
  config.force_is_spent = true;
  const auto applied_bump = read_file(files, dir.forced(), kMaxForcedMarkerBytes);
  if (applied_bump.value_or("") == std::to_string(config.bump_revision)) config.bump_revision = 0;
  env.logger.warn("ignoring --force-new-cluster, which has already taken effect; remove the flag",
                  {{"data-dir", dir.data}});
  return {};
}

Result<> record_force_flag(const Config& config, FileSystem& files) {
  if (!config.force_new_cluster && !config.bumps_revision()) return {};
  return replace_file(files, config.dir().forced(), std::to_string(config.bump_revision));
}

}  // namespace truss::server
