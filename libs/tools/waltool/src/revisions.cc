#include "truss/waltool/revisions.h"

#include <fmt/format.h>

#include <algorithm>

#include "history/matching.h"
#include "truss/apply/offline_apply.h"
#include "truss/bolt/bolt.h"
#include "truss/tool/next.h"
#include "truss/tool/unfinished.h"
#include "truss/waltool/directory.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/repair.h"

namespace truss::waltool {
namespace {

/// Describes a request that left the database at `revision`.
EntryEffect effect_without_revision(const history::History& past, const history::Request& request,
                                    std::int64_t revision) {
  const std::optional<bool> success = past.succeeds(request, revision);
  const bool rejected = std::ranges::any_of(request.steps(), [&](const history::Step& step) {
    return step.kind == history::Step::Kind::kPut && !step.nested && success == step.on_success;
  });
  const bool ran = request.conditional() && !rejected && !request.under_alarm;
  return {0, ran ? success : std::nullopt, rejected};
}

/// Applies the committed entries to the new database `path`, and returns the entry that creates
/// `revision`. Fails unless the replay agrees with the member's database.
Result<raft::Index> replay_to_revision(FileSystem& fs, const DataDir& dir, const Evidence& evidence,
                                       const history::History& past, std::int64_t revision,
                                       const std::string& path) {
  raft::Index last = past.applied;
  if (revision > past.revision)
    last = std::max(last, std::min(evidence.state.commit, evidence.entries.good_through(last)));
  TRUSS_TRY(bolt::DB::open(fs, path, {.page_checksums = false}));
  raft::Index found{};
  bool agrees = past.applied == raft::Index(0);
  const auto observe = [&](raft::Index index, std::int64_t now) {
    if (now == revision && found == raft::Index(0)) found = index;
    if (index == past.applied) agrees = now == past.revision;
  };
  ThreadRuntime runtime;
  SystemProcess process;
  NullLogger logger;
  TRUSS_TRY(apply::apply_offline({runtime, fs, process, logger, path},
                                 entry_source(fs, dir, evidence, {raft::Index(1), last}), {},
                                 observe));
  if (agrees && found > raft::Index(0)) return found;
  return fail(Code::kNotFound, "the replay does not create the revision");
}

Suggestion next_from_index(const DataDir& dir, raft::Index index) {
  return tool::suggest({"walctl", "log", "--from-index", std::to_string(index.value()), dir.wal});
}

Result<raft::Index> match_revision(const DataDir& dir, const history::History& past,
                                   std::int64_t revision) {
  if (revision > past.revision) {
    return fail(Code::kOutOfRange,
                fmt::format("revision {} is newer than the database's latest revision, {}",
                            revision, past.revision),
                past.newer.empty() ? Suggestion() : next_from_index(dir, past.newer.front().index));
  }
  const history::Matching matching(past);
  const history::Origin origin = matching.origin_of(std::max<std::int64_t>(revision, 1));
  if (revision < 2 || origin.last < 0 || (origin.first < 0 && revision > past.floor)) {
    const auto& known = matching.origins();
    return fail(
        Code::kOutOfRange,
        fmt::format("the WAL does not go back to revision {}: it covers only revisions after {}",
                    revision, known.empty() ? past.revision : known.front().revision - 1));
  }
  const auto index_at = [&](std::ptrdiff_t position) {
    return past
        .requests[static_cast<std::size_t>(std::clamp<std::ptrdiff_t>(position, 0, origin.last))]
        .index;
  };
  if (origin.certain()) return index_at(origin.first);
  return fail(
      Code::kFailedPrecondition,
      fmt::format("revision {} {}, so walctl cannot determine which of the entries {} to {} "
                  "created it{}: use --from-index",
                  revision, revision <= past.floor ? "is compacted" : "matches no single entry",
                  index_at(origin.first).value(), index_at(origin.last).value(),
                  origin.first < 0 ? ", if any" : ""),
      next_from_index(dir, index_at(origin.first)));
}

}  // namespace

Result<EntryEffects> entry_effects(FileSystem& fs, const DataDir& dir) {
  if (dir.db.empty()) return fail(Code::kNotFound, "the member's database was not found");
  TRUSS_ASSIGN(const Evidence evidence, Directory(fs, dir).read());
  TRUSS_ASSIGN(const history::History past, history::read_history(fs, dir, evidence));
  const history::Matching matching(past);
  EntryEffects out;
  history::Origin previous{.revision = past.complete ? 1 : -1, .first = -1, .last = -1};
  const auto add_idle = [&](std::int64_t revision, std::ptrdiff_t end) {
    for (std::ptrdiff_t n = previous.last + 1; previous.revision == revision && n < end; ++n) {
      const history::Request& request = past.requests[static_cast<std::size_t>(n)];
      out[request.index] = effect_without_revision(past, request, revision);
    }
  };
  for (const history::Origin& origin : matching.origins()) {
    add_idle(origin.revision - 1, origin.first);
    previous = origin;
    if (!origin.certain()) continue;
    const history::Request& request = past.requests[static_cast<std::size_t>(origin.first)];
    EntryEffect& effect = out[request.index];
    effect.revision = origin.revision;
    const auto records = past.records_of(origin.revision);
    const bool success = matching.fits(request, true, records);
    if (request.conditional() && success != matching.fits(request, false, records))
      effect.succeeded = success;
  }
  add_idle(past.revision, std::ssize(past.requests));
  return out;
}

Result<raft::Index> index_of_revision(FileSystem& fs, const DataDir& dir, std::int64_t revision,
                                      const std::string& scratch) {
  if (dir.db.empty())
    return fail(Code::kNotFound,
                "--from-rev requires the member's database, but none was found: use --from-index");
  TRUSS_ASSIGN(const Evidence evidence, Directory(fs, dir).read());
  TRUSS_ASSIGN(const history::History past, history::read_history(fs, dir, evidence));
  Result<raft::Index> matched = match_revision(dir, past, revision);
  const bool reachable = revision > 0 && revision - std::ssize(past.newer) <= past.revision;
  if (matched || !past.complete || !reachable || scratch.empty() || !fs.make_dir(scratch))
    return matched;
  const tool::Unfinished unfinished(scratch);
  Result<raft::Index> replayed =
      replay_to_revision(fs, dir, evidence, past, revision, join_path(scratch, "db"));
  TRUSS_TRY(remove_all(fs, scratch));
  return replayed ? replayed : matched;
}

}  // namespace truss::waltool
