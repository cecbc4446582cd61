#include "consensus/lost_data/restore_point.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "truss/common/file_writes.h"
#include "truss/common/parse_number.h"
#include "truss/recovery/commit_check.h"

namespace truss::server {
namespace {

constexpr std::uint64_t kMaxRevisionDigits = 20;

bool has_only_startup_entries(const raft::MemoryStorage& log) {
  std::vector<raft::Entry> entries;
  return log.last_index() < log.first_index() ||
         (log.entries(log.first_index(), log.last_index() + 1, UINT64_MAX, entries) &&
          std::ranges::all_of(entries, is_startup_entry));
}

}  // namespace

RestorePoint::RestorePoint(const ThisMember& member, const raft::MemoryStorage& log, bool restored,
                           CurrentRevision current)
    : current_(std::move(current)) {
  FileSystem& files = member.env.files;
  const std::string path = member.dir.authoritative();
  if (exists(files, path)) {
    revision_ = parse_number<std::int64_t>(read_file(files, path, kMaxRevisionDigits).value_or(""))
                    .value_or(0);
  }
  // An empty backup has no keys to protect.
  const std::int64_t now = current_();
  if (!restored || now <= 1 || now == revision_ || !has_only_startup_entries(log)) return;
  revision_ = now;
  if (const Result<> saved = replace_file(files, path, std::to_string(now)); !saved) {
    member.logger().warn("failed to record the revision of the restore",
                         {{"error", saved.error().message}});
  }
}

bool RestorePoint::is_current() {
  if (revision_ != 0 && current_() != revision_) revision_ = 0;
  return revision_ != 0;
}

}  // namespace truss::server
