#include "write/archive_end.h"

#include <algorithm>

#include "format/object.h"

// The archive's end is its last readable segment (file of changes), after which the appender
// continues. A corrupt segment or a changed key forces a new timeline.
namespace truss::archive {

Result<> ArchiveEnd::read() {
  const std::optional<ResumePoint> before = appender_.last_segment();
  has_existed_ |= before.has_value();
  auto listed = context_.read_catalog();
  if (has_existed_ && !listed && listed.error().sys_errno == kNoBucketErrno)
    return vanished_archive(context_.store);
  TRUSS_ASSIGN(catalog, std::move(listed));
  // A directory that holds only unfinished files is left from a timeline that never began.
  while (!catalog.timelines.empty() && catalog.timelines.back().segments.empty() &&
         catalog.timelines.back().base_backups.empty())
    catalog.timelines.pop_back();
  if (has_existed_ && catalog.timelines.empty()) return vanished_archive(context_.store);
  for (const Problem& problem : catalog.problems) {
    if (!problem.in_cold_storage()) context_.warn(problem.what);
  }
  new_timeline_reason.clear();
  appender_.reset(std::nullopt);
  const auto& last = catalog.last_segment;
  if (before && (!last || last->id < before->header.id)) standby_.forget();
  TRUSS_TRY(check_encryption(last                    ? *last
                             : catalog.spans.empty() ? ObjectHeader{}
                                                     : catalog.spans.back().base_backup));
  if (catalog.timelines.empty()) return {};
  TRUSS_TRY(check_last_timeline());
  if (!last) return {};
  const auto digest = check_object(context_.store, last->id);
  if (!digest && digest.error().code != Code::kCorruption) return Unexpected(digest.error());
  if (!digest) new_timeline_reason = digest.error().message;
  // The digests by which the cluster is recognized stay valid in memory if the last segment has not
  // changed.
  const bool same = before && digest && before->digest == *digest;
  appender_.reset(ResumePoint{
      *last, digest.value_or(""), same ? before->revision_digests : "",
      same ? before->state_checkpoint : decode_state_checkpoint(last->state_checkpoint)});
  return {};
}

/// Rejects an encrypted archive if this archiver has no key. Otherwise a forgotten flag would put
/// unencrypted secrets into the store.
Result<> ArchiveEnd::check_encryption(const ObjectHeader& header) const {
  if (header.key_id.empty() || !context_.options.key.id().empty()) return {};
  return fail(Code::kFailedPrecondition, context_.store.address() +
                                             " is encrypted; pass its public key with "
                                             "--encrypt-to FILE, or use another destination");
}

/// Sets `new_timeline_reason` if the archive itself rules out continuing its last timeline.
Result<> ArchiveEnd::check_last_timeline() {
  const Timeline& timeline = catalog.timelines.back();
  const auto& last = catalog.last_segment;
  if (last && last->key_id != context_.options.key.id())
    new_timeline_reason = "the encryption key has changed";
  if (last && last->writer_state == WriterState::kClosed)
    new_timeline_reason = "the previous timeline was closed";
  // An adjoining timeline begins at the previous one's last revision. A base backup that is taken
  // later would leave its first revisions unrestorable.
  if (last && last->adjoins && timeline.base_backups.empty())
    new_timeline_reason = "the previous timeline had no base";
  if (timeline.segments.empty())
    new_timeline_reason = timeline_directory(timeline.number) + " has no segment";
  const ObjectId end{timeline.number,
                     timeline.segments.empty() ? 0 : timeline.segments.back().last};
  for (const Problem& problem : catalog.problems) {
    if (problem.id < end) continue;
    if (problem.code != Code::kCorruption && !problem.in_cold_storage())
      return fail(problem.code, problem.what);
    new_timeline_reason = problem.what;
  }
  return {};
}

std::uint64_t ArchiveEnd::next_timeline() const {
  const std::uint64_t listed = catalog.timelines.empty() ? 0 : catalog.timelines.back().number;
  return std::max(listed,
                  appender_.last_segment() ? appender_.last_segment()->header.id.timeline : 0) +
         1;
}

std::string ArchiveEnd::timeline_uid() const {
  return appender_.last_segment() ? appender_.last_segment()->header.timeline_uid : "";
}

}  // namespace truss::archive
