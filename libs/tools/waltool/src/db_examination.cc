#include <algorithm>

#include "db_against_log.h"
#include "truss/bolt/bolt.h"
#include "truss/bolt/freelist_page.h"
#include "truss/bolt/inspection.h"
#include "truss/bolt/live_check.h"
#include "truss/bolt/meta_pages.h"
#include "truss/bolt/sound_root.h"
#include "truss/bolt/walk.h"
#include "truss/recovery/database_end.h"
#include "truss/schema/content_check.h"
#include "truss/schema/readable.h"
#include "truss/tool/unlocked_files.h"
#include "truss/waltool/directory.h"
#include "truss/waltool/value_check.h"

// Implements examine_db(), which runs three checks and records their findings in the Evidence:
// 1. examine_newest() reads all pages and records, and compares the newest revisions with the WAL.
// 2. check_previous_transaction() looks for an intact older transaction.
// 3. examine_values() compares the stored values with their puts in the WAL.
namespace truss::waltool {
namespace {

// A running member may reuse pages while they are being read. Each retry uses the newest root.
constexpr int kExaminations = 2;

Result<> read_pages(bolt::Tx& tx, const std::function<void(double)>& progress) {
  bolt::PageSet reached(bolt::view_of(tx).page_limit);
  auto faults =
      bolt::walk_tree(bolt::view_of(tx), bolt::meta_of(tx), true, 1, reached, nullptr, progress);
  if (!faults.empty()) return Unexpected(std::move(faults.front()));
  if (bolt::meta_of(tx).freelist == bolt::kNoFreelist) return {};
  TRUSS_ASSIGN(const auto list, bolt::read_freelist(bolt::view_of(tx), bolt::meta_of(tx)));
  for (const std::uint64_t id : list.ids)
    if (reached.contains(id))
      return fail(Code::kCorruption,
                  "page " + std::to_string(id) + " is in use but is also on the freelist");
  return {};
}

/// The faults that a check reports, but that a member starts with.
struct ToleratedFaults {
  std::string wrong_data{};  ///< the first one that shows corrupt data
  std::string other{};       ///< the first of the others

  bool empty() const { return wrong_data.empty() && other.empty(); }
  void add(const std::string& what, bool is_wrong_data = false) {
    std::string& first = is_wrong_data ? wrong_data : other;
    if (first.empty()) first = schema::with_revisions(what);
  }
};

/// Checks the meta pages, the freelist and the end of the file. The end is a SHA-256 hash if the
/// database is the copy of a snapshot.
Result<> check_around_tree(FileSystem& fs, const std::string& path, bolt::Tx& tx,
                           ToleratedFaults& tolerated) {
  const bolt::Meta& meta = bolt::meta_of(tx);
  for (const bolt::MetaFault& fault : bolt::check_meta_pages(
           ByteView(bolt::view_of(tx).base, bolt::view_of(tx).page_limit * meta.page_size),
           meta.page_size))
    tolerated.add(fault.message(path, meta.page_size));
  if (meta.freelist != bolt::kNoFreelist || bolt::view_of(tx).page_limit < meta.high_water)
    bolt::check_state(bolt::view_of(tx), meta, 1,
                      [&](const std::string& what) { tolerated.add(what); });
  const Result<bool> hashed = recovery::verify_end(fs, path);
  if (hashed) return {};
  if (hashed.error().code != Code::kCorruption) return Unexpected(hashed.error());
  tolerated.add(hashed.error().message,
                !meta.root_checksum && recovery::ends_with_hash(fs, path).value_or(false));
  return {};
}

/// Reads every record, and describes the first revisions after the last compaction that have none.
/// A lost page write leaves such a gap in a valid tree. Errors: kCorruption for an unreadable
/// record.
Result<std::string> check_records(bolt::Tx& tx, ToleratedFaults& tolerated) {
  std::string gap, unreadable;
  TRUSS_ASSIGN(const auto first_bucket, tx.cursor().first());
  if (!first_bucket) return gap;  // A member creates the buckets at its first start.
  TRUSS_TRY(schema::check_contents(tx, [&](const schema::ContentFault& fault) {
    using enum schema::FaultKind;
    const std::string what = "bucket " + std::string(fault.place) + ": " + fault.what;
    if (fault.kind == kUnreadable) {
      if (unreadable.empty()) unreadable = what;
    } else if (fault.kind == kMissingRevisions) {
      if (gap.empty()) gap = fault.what;
    } else {
      // Page checksums prove that a record is what its writer stored.
      tolerated.add(what, fault.kind == kInvalid && !bolt::meta_of(tx).root_checksum);
    }
  }));
  if (!unreadable.empty()) return fail(Code::kCorruption, unreadable);
  return gap;
}

/// What examine_newest() leaves for the later checks.
struct EarlierFindings {
  ToleratedFaults tolerated{};
  std::optional<history::History> past{};
  std::unique_ptr<File> file{};
  std::optional<bolt::CommitWatch> watch{};  ///< has watched `file` since before `past` was read

  Result<> restart_watch(FileSystem& files, const std::string& path) {
    past.reset();
    watch.reset();
    TRUSS_ASSIGN(file, files.open(path, {}));
    TRUSS_ASSIGN(watch, bolt::CommitWatch::begin(*file));
    return {};
  }
};

/// Returns the result of check_records().
Result<std::string> check_file(FileSystem& fs, const std::string& path,
                               const std::function<void(double)>& progress,
                               ToleratedFaults& tolerated) {
  TRUSS_ASSIGN(const auto db, bolt::DB::open(fs, path, {.read_only = true, .low_memory = true}));
  TRUSS_ASSIGN(auto tx, db->begin_read());
  TRUSS_TRY(read_pages(tx, progress));
  TRUSS_TRY(check_around_tree(fs, path, tx, tolerated));
  return check_records(tx, tolerated);
}

Result<DbComparison> check_db(FileSystem& fs, const DataDir& dir, const Evidence& evidence,
                              const std::function<void(double)>& progress, EarlierFindings& found) {
  TRUSS_ASSIGN(const std::string gap, check_file(fs, dir.db, progress, found.tolerated));
  if (!gap.empty()) return DbComparison{.missing = gap};
  auto past = history::read_history(fs, dir, evidence);
  if (!past && past.error().code == Code::kCorruption) return Unexpected(past.error());
  if (!past) return DbComparison();  // A running member may have purged a segment.
  DbComparison fit = compare_with_log(found.past.emplace(*std::move(past)), evidence);
  if (!fit.wrong.empty()) found.tolerated.add(fit.wrong, true);
  return fit;
}

Result<std::uint64_t> newest_transaction(FileSystem& fs, const std::string& path) {
  TRUSS_ASSIGN(const auto db, bolt::DB::open(fs, path, {.read_only = true, .low_memory = true}));
  TRUSS_ASSIGN(const auto tx, db->begin_read());
  return tx.id().value();
}

/// Records a fault that makes a page or a record unreadable, unless a fault is known already.
void note_corruption(Evidence& evidence, const std::string& fault) {
  if (!evidence.db_lost())
    evidence.database = {DatabaseCondition::kCorrupt, schema::with_revisions(fault)};
}

/// Records the previous transaction as a fallback if the last one is corrupt. If some pages of the
/// last transaction never reached the disk, each page can still look valid on its own.
void check_previous_transaction(FileSystem& files, const std::string& path, Evidence& evidence) {
  const auto newest = newest_transaction(files, path);
  const auto root = bolt::find_sound_root(files, path);
  if (!root || !root->older) return;
  auto before = read_db(files, path, root->meta.txid);
  if (!before || newest != newest_transaction(files, path)) return;  // another process is writing
  evidence.examination.previous = *std::move(before);
  note_corruption(evidence, root->damage);
}

/// Checks the newest transaction, and retries if a concurrent commit may have caused a finding. If
/// that happens in every attempt, it records that doubt and falls back to bolt::check_live().
Result<> examine_newest(FileSystem& files, const DataDir& dir, Evidence& evidence,
                        const std::function<void(double)>& progress, EarlierFindings& found) {
  ToleratedFaults& tolerated = found.tolerated;
  for (int i = 1; i <= kExaminations; ++i) {
    TRUSS_TRY(found.restart_watch(files, dir.db));
    const auto fit = check_db(files, dir, evidence, progress, found);
    if (!fit && fit.error().code != Code::kCorruption) return Unexpected(fit.error());
    if ((!fit || !fit->mismatch.empty() || !fit->missing.empty() || !tolerated.empty()) &&
        found.watch->moved_on()) {
      tolerated = {};
      continue;
    }
    if (fit) {
      evidence.examination.mismatch = fit->mismatch;
      if (fit->no_common_write) evidence.examination.doubt = Examination::Doubt::kNoCommonWrite;
      if (!fit->missing.empty())
        evidence.database = {DatabaseCondition::kMissingRevisions, fit->missing};
    } else {
      note_corruption(evidence, fit.error().message);
    }
    return {};
  }
  evidence.examination.doubt = Examination::Doubt::kKeptChanging;
  const auto note = [&](const std::string& fault) { note_corruption(evidence, fault); };
  TRUSS_TRY(bolt::check_live(files, dir.db, note, [&](double done) {
    if (progress) progress(done);
    return Result<>();
  }));
  return {};
}

/// Reports stored values that differ from the WAL, and values that could not be compared. The
/// comparison is discarded if a member has committed in the meantime.
Result<> examine_values(FileSystem& files, const DataDir& dir, Evidence& evidence,
                        EarlierFindings& found) {
  if (!found.past || found.watch->moved_on()) TRUSS_TRY(found.restart_watch(files, dir.db));
  TRUSS_ASSIGN(const std::string head, bolt::read_head(*found.file));
  const auto choice = bolt::choose_meta(head, dir.db);
  const auto values =
      found.past ? compare_values(files, dir, *found.past) : compare_values(files, dir, evidence);
  const bool compared = values && !found.watch->moved_on();
  if (compared && values->wrong.empty()) {
    evidence.examination.unchecked_values = values->unchecked;
    evidence.examination.has_last_write = values->has_last_write;
  }
  evidence.examination.lacks_checksums = choice && !choice->meta.root_checksum;
  if (evidence.examination.lacks_checksums && (!compared || values->unchecked > 0)) {
    evidence.examination.unchecked =
        "the database has no checksums, and " +
        (compared ? std::to_string(values->unchecked) + " of its" : std::string("its")) +
        " values could not be compared with the WAL; keys that last changed at or before "
        "revision " +
        std::to_string(compared ? values->unchecked_through : evidence.db->revision) +
        " may be wrong or missing";
  }
  if (!compared || (values->wrong.empty() && values->wrong_metadata.empty())) return {};
  // Wrong values replace an earlier finding only if they are `isolated`: the rest fits the WAL.
  if (!values->isolated && (!evidence.examination.mismatch.empty() || evidence.db_lost()))
    return {};
  evidence.examination.mismatch.clear();
  evidence.database = {DatabaseCondition::kWrongValues, values->message()};
  return {};
}

/// Reports a tolerated fault, unless another finding already makes the database unusable.
void report_tolerated(const ToleratedFaults& tolerated, Evidence& evidence) {
  if (evidence.db_lost() || !evidence.examination.mismatch.empty()) return;
  if (!tolerated.wrong_data.empty()) {
    evidence.database = {DatabaseCondition::kWrongValues, tolerated.wrong_data};
  } else if (!tolerated.other.empty()) {
    std::string& remark = evidence.examination.unchecked;
    remark =
        "the database has a fault that does not keep a member from starting: " + tolerated.other +
        (remark.empty() ? "" : "; ") + remark;
  }
}

}  // namespace

Result<> Directory::examine_db(const Progress& progress) {
  if (!evidence_.has_db() || evidence_.db_is(DatabaseCondition::kEmpty)) return {};
  tool::UnlockedFiles files(*fs_);
  EarlierFindings found;
  if (evidence_.db)
    TRUSS_TRY(examine_newest(files, paths_, evidence_, progress.database_share, found));
  if (evidence_.examination.doubt != Examination::Doubt::kKeptChanging)
    check_previous_transaction(files, paths_.db, evidence_);
  if (!evidence_.db || evidence_.examination.previous ||
      evidence_.db_is(DatabaseCondition::kCorrupt))
    return {};
  TRUSS_TRY(examine_values(files, paths_, evidence_, found));
  report_tolerated(found.tolerated, evidence_);
  return {};
}

}  // namespace truss::waltool
