#include "truss/archive/restore.h"

#include <algorithm>

#include "read/restore_plan.h"
#include "truss/cluster/recovery_rule.h"
#include "truss/tool/unfinished.h"

// A restore combines a base backup with segments (files of later changes) in two passes.
// with_restore_plan() reads the segments and builds a RestorePlan, whose `moment` is the selected
// state. write_db() then writes the database, around which snaptool::restore() creates each
// member's data directory.
namespace truss::archive {
namespace {

/// Adds the state's identity to the cluster token, from which the member and cluster IDs derive.
snaptool::RestoreOptions tied_to_state(snaptool::RestoreOptions member, const RestorePlan& plan,
                                       const DbShape& shape) {
  const ObjectHeader& base_backup = plan.span.base_backup;
  member.initial_cluster_token = cluster::recovery_token(
      member.initial_cluster_token,
      {to_hex(base_backup.timeline_uid), std::to_string(base_backup.id.number),
       std::to_string(plan.moment.revision), std::to_string(plan.lease_notes),
       std::to_string(shape.compact_at)});
  member.bump_revision = 0;  // write_db() has already bumped the revision.
  member.mark_compacted = false;
  return member;
}

/// Chooses the revision at which the restored member compacts and continues, if any.
Result<DbShape> shape_of(const RestorePlan& plan, const RestoreOptions& options) {
  if (options.keep_revisions) return DbShape{};
  const auto bump = static_cast<std::int64_t>(options.members.front().bump_revision);
  if (bump > INT64_MAX - plan.moment.revision)
    return fail(Code::kInvalidArgument,
                "--bump-revision: the result exceeds the largest possible revision");
  return DbShape{bump > 0 ? plan.moment.revision + bump : revision_beyond(plan.archive.catalog)};
}

}  // namespace

// Clients may have seen revisions that never reached the archive. A round number stays the same
// while the archive grows, so members that are restored one after another agree on it.
std::int64_t revision_beyond(const Catalog& catalog) {
  constexpr auto kBillion = static_cast<std::int64_t>(cluster::kDefaultRevisionBump);
  std::int64_t highest = 0;
  for (const Span& span : catalog.spans) highest = std::max(highest, span.end.revision);
  return (highest / kBillion + 2) * kBillion;
}

Result<snaptool::Restored> restore_member(RestorePlan& plan, const DbShape& shape, Process& process,
                                          Logger& log, snaptool::RestoreOptions member,
                                          const snaptool::Progress& progress) {
  member.snapshot = plan.archive.store->address();
  member.write_db = [&](const std::string& path) { return write_db(plan, shape, path, progress); };
  return snaptool::restore(plan.archive.host.files, process, log,
                           tied_to_state(std::move(member), plan, shape));
}

Result<Restored> restore(const Archive& archive, Process& process, Logger& log,
                         const RestoreOptions& options, const snaptool::Progress& progress) {
  FileSystem& files = archive.host.files;
  if (options.members.empty())
    return fail(Code::kInvalidArgument, "the list of members to restore is empty");
  for (const auto& member : options.members) TRUSS_TRY(snaptool::plan_restore(files, member));
  Restored restored;
  const auto make_all = [&](RestorePlan& plan) -> Result<> {
    restored.members.clear();
    if (!plan.outdated_auth.empty() && !options.allow_outdated_auth) {
      return fail(Code::kFailedPrecondition,
                  plan.outdated_auth +
                      "; to restore the keys with the base backup's settings, which may protect "
                      "them less, pass --allow-outdated-auth");
    }
    TRUSS_ASSIGN(const DbShape shape, shape_of(plan, options));
    if (options.dry_run) TRUSS_TRY(count_keys(plan));
    for (const auto& member : options.members) {
      snaptool::Restored& made = restored.members.emplace_back();
      if (options.dry_run) {
        TRUSS_ASSIGN(made.plan, snaptool::plan_restore(files, tied_to_state(member, plan, shape)));
        made.revision = std::max(shape.compact_at, plan.moment.revision);
      } else {
        TRUSS_ASSIGN(made, restore_member(plan, shape, process, log, member, progress));
        // The record of the last revision may have been compacted away.
        made.revision = std::max(made.revision, plan.moment.revision);
      }
    }
    restored.moment = plan.moment;
    return {};
  };
  TRUSS_TRY(with_restore_plan(archive, options.point, options.keep_revisions ? 0 : kCompactAll,
                              make_all));
  return restored;
}

Result<snaptool::DbFile> open_db(const Archive& archive, const Point& point,
                                 const snaptool::KeySet& keys, const snaptool::Progress& progress) {
  std::optional<snaptool::DbFile> file;
  const auto make = [&](RestorePlan& plan) -> Result<> {
    const std::string path = archive.host.scratch_path();
    const tool::Unfinished unfinished(path);
    const DbShape shape{.compact_at = plan.moment.revision, .keys = keys};
    auto opened = write_db(plan, shape, path, progress).and_then([&] {
      return snaptool::DbFile::open(archive.host.files, path);
    });
    (void)archive.host.files.remove(path);
    TRUSS_ASSIGN(file, std::move(opened));
    return {};
  };
  TRUSS_TRY(with_restore_plan(archive, point, kCompactAll, make));
  return *std::move(file);
}

}  // namespace truss::archive
