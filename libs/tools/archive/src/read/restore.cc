#include "truss/archive/restore.h"

#include <algorithm>

#include "read/recipe.h"
#include "truss/tool/unfinished.h"

namespace truss::archive {
namespace {

/// Puts the state into the token, from which the ids of members and cluster are computed.
snaptool::RestoreOptions tied_to_state(snaptool::RestoreOptions member, const Recipe& recipe,
                                       const DbShape& shape) {
  const Head& base = recipe.span.base;
  member.initial_cluster_token +=
      "/" + to_hex(base.timeline_mark) + "/" + std::to_string(base.id.number) + "/" +
      std::to_string(recipe.moment.revision) + "/" + std::to_string(recipe.lease_notes) + "/" +
      std::to_string(shape.compact_at);
  member.bump_revision = 0;  // the db comes bumped
  member.mark_compacted = false;
  return member;
}

Result<DbShape> shape_of(const Recipe& recipe, const RestoreOptions& options) {
  if (options.keep_revisions) return DbShape{};
  const auto bump = static_cast<std::int64_t>(options.members.front().bump_revision);
  if (bump > INT64_MAX - recipe.moment.revision)
    return fail(Code::kInvalidArgument, "--bump-revision: beyond the largest revision");
  return DbShape{bump > 0 ? recipe.moment.revision + bump
                          : revision_beyond(recipe.archive.catalog)};
}

}  // namespace

/// Clients may have seen revisions that never reached the archive. A round number stays the same
/// while the archive grows, so members restored one after the other agree on it.
std::int64_t revision_beyond(const Catalog& catalog) {
  constexpr std::int64_t kBillion = 1'000'000'000;
  std::int64_t highest = 0;
  for (const Span& span : catalog.spans) highest = std::max(highest, span.end.revision);
  return (highest / kBillion + 2) * kBillion;
}

Result<snaptool::Restored> restore_member(Recipe& recipe, const DbShape& shape, Process& process,
                                          Logger& log, snaptool::RestoreOptions member,
                                          const snaptool::Progress& progress) {
  member.snapshot = recipe.archive.store->address();
  member.write_db = [&](const std::string& path) {
    return write_db(recipe, shape, path, progress);
  };
  return snaptool::restore(recipe.archive.host.files, process, log,
                           tied_to_state(std::move(member), recipe, shape));
}

Result<Restored> restore(const Archive& archive, Process& process, Logger& log,
                         const RestoreOptions& options, const snaptool::Progress& progress) {
  FileSystem& files = archive.host.files;
  if (options.members.empty()) return fail(Code::kInvalidArgument, "no member is named");
  for (const auto& member : options.members) TRUSS_TRY(snaptool::plan_restore(files, member));
  Restored restored;
  const auto make_all = [&](Recipe& recipe) -> Result<> {
    restored.members.clear();
    TRUSS_ASSIGN(const DbShape shape, shape_of(recipe, options));
    for (const auto& member : options.members) {
      snaptool::Restored& made = restored.members.emplace_back();
      if (options.dry_run) {
        TRUSS_ASSIGN(made.plan,
                     snaptool::plan_restore(files, tied_to_state(member, recipe, shape)));
      } else {
        TRUSS_ASSIGN(made, restore_member(recipe, shape, process, log, member, progress));
        made.revision =
            std::max(made.revision, recipe.moment.revision);  // its record may be compacted
      }
    }
    restored.moment = recipe.moment;
    return {};
  };
  TRUSS_TRY(
      with_recipe(archive, options.point, options.keep_revisions ? 0 : kCompactAll, make_all));
  return restored;
}

Result<snaptool::DbFile> open_db(const Archive& archive, const Point& point,
                                 const snaptool::Progress& progress) {
  std::optional<snaptool::DbFile> file;
  const auto make = [&](Recipe& recipe) -> Result<> {
    const std::string path = archive.host.scratch_path();
    const tool::Unfinished unfinished(path);
    auto opened = write_db(recipe, {recipe.moment.revision}, path, progress).and_then([&] {
      return snaptool::DbFile::open(archive.host.files, path);
    });
    (void)archive.host.files.remove(path);
    TRUSS_ASSIGN(file, std::move(opened));
    return {};
  };
  TRUSS_TRY(with_recipe(archive, point, kCompactAll, make));
  return *std::move(file);
}

}  // namespace truss::archive
