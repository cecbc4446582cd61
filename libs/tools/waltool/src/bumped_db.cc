#include "bumped_db.h"

#include <vector>

#include "file_copy.h"
#include "number.h"
#include "truss/server/offline_apply.h"
#include "truss/waltool/entries.h"

namespace truss::waltool {
namespace {

/// Returns the entries up to `last` that the database has not applied.
Result<std::vector<raft::Entry>> unapplied_entries(FileSystem& fs, const DataDir& dir,
                                                   const Evidence& evidence, raft::Index last) {
  std::vector<wal::SegmentName> names;
  names.reserve(evidence.segments.size());
  for (const SegmentFacts& segment : evidence.segments) names.push_back(segment.name);
  std::vector<raft::Entry> entries;
  raft::Index next(evidence.db->consistent_index + 1);
  TRUSS_TRY(each_entry_of(fs, dir, names, [&](const LogEntry& entry) {
    const auto* run = evidence.entries.find(entry.index);
    if (entry.index == next && next <= last && run != nullptr && run->kind == EntryKind::kGood &&
        run->term == entry.term) {
      entries.push_back({entry.term, entry.index, entry.type, SharedBytes::copy(entry.data)});
      ++next;
    }
    return next <= last;
  }));
  if (next > last) return entries;
  return fail(Code::kCorruption,
              "the WAL changed while it was being read: entry " + number(next) + " is now missing");
}

}  // namespace

Result<std::int64_t> write_bumped_db(FileSystem& fs, Process& process, const DataDir& dir,
                                     const Evidence& evidence, const RememberPlan& plan,
                                     const std::string& path) {
  TRUSS_ASSIGN(const auto entries, unapplied_entries(fs, dir, evidence, plan.last));
  if (const Result<> copied = copy_and_sync(fs, dir.db, path); !copied)
    return fail("--bump-revision needs a copy of the database", copied.error());
  ThreadRuntime runtime;
  NullLogger logger;
  const server::OfflineDatabase db{runtime, fs, process, logger, path};
  if (!entries.empty()) TRUSS_TRY(server::apply_offline(db, entries));
  return server::bump_database(db, plan.bump_revision);
}

}  // namespace truss::waltool
