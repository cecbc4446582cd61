#include <algorithm>

#include "db_against_log.h"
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

/// Runs the checks of one database, and records their findings in `e`.
struct Examiner {
  FileSystem& files;
  Evidence& e;
  const std::function<void(double)>& progress;
  const std::string& path = e.paths.db;
  // Of the faults that a check reports but that a member starts with, the first that shows corrupt
  // data, and the first of the others.
  std::string wrong_data{};
  std::string harmless{};
  std::optional<history::History> past{};
  std::unique_ptr<File> file{};
  std::optional<bolt::CommitWatch> watch{};  ///< has watched `file` since before `past` was read

  Result<> run() {
    if (e.db) TRUSS_TRY(examine_newest());
    if (e.examination.doubt != Examination::Doubt::kKeptChanging) check_previous_transaction();
    if (!e.db || e.examination.previous || e.db_is(DatabaseCondition::kCorrupt)) return {};
    TRUSS_TRY(examine_values());
    // A tolerated fault is reported, unless another finding already makes the database unusable.
    if (e.db_lost() || !e.examination.mismatch.empty()) return {};
    if (!wrong_data.empty()) {
      e.database = {DatabaseCondition::kWrongValues, wrong_data};
    } else if (std::string& remark = e.examination.unchecked; !harmless.empty()) {
      remark = "the database has a fault that does not keep a member from starting: " + harmless +
               (remark.empty() ? "" : "; ") + remark;
    }
    return {};
  }

  void tolerate(const std::string& what, bool is_wrong_data = false) {
    std::string& first = is_wrong_data ? wrong_data : harmless;
    if (first.empty()) first = schema::with_revisions(what);
  }

  /// Records a fault that makes a page or a record unreadable, unless a fault is known already.
  void note_corruption(const std::string& fault) {
    if (!e.db_lost()) e.database = {DatabaseCondition::kCorrupt, schema::with_revisions(fault)};
  }

  Result<> restart_watch() {
    past.reset();
    watch.reset();
    TRUSS_ASSIGN(file, files.open(path, {}));
    TRUSS_ASSIGN(watch, bolt::CommitWatch::begin(*file));
    return {};
  }

  /// Checks the meta pages, the freelist and the end of the file. The end is a SHA-256 hash if the
  /// database is the copy of a snapshot.
  Result<> check_around_tree(const bolt::View& view, const bolt::Meta& meta) {
    const ByteView bytes(view.base, view.page_limit * meta.page_size);
    for (const bolt::MetaFault& fault : bolt::check_meta_pages(bytes, meta.page_size))
      tolerate(fault.message(path, meta.page_size));
    if (meta.freelist != bolt::kNoFreelist || view.page_limit < meta.high_water)
      bolt::check_state(view, meta, 1, [&](const std::string& what) { tolerate(what); });
    const Result<bool> hashed = recovery::verify_end(files, path);
    if (hashed) return {};
    if (hashed.error().code != Code::kCorruption) return Unexpected(hashed.error());
    tolerate(hashed.error().message,
             !meta.root_checksum && recovery::ends_with_hash(files, path).value_or(false));
    return {};
  }

  /// Reads every page and record, and describes the first revisions after the last compaction that
  /// have none. A lost page write leaves such a gap in a valid tree. Errors: kCorruption for an
  /// unreadable page or record.
  Result<std::string> check_file() {
    TRUSS_ASSIGN(OpenDb db, OpenDb::read(files, path));
    TRUSS_TRY(read_pages(db.tx, progress));
    TRUSS_TRY(check_around_tree(bolt::view_of(db.tx), bolt::meta_of(db.tx)));
    std::string gap, unreadable;
    TRUSS_ASSIGN(const auto first_bucket, db.tx.cursor().first());
    if (!first_bucket) return gap;  // A member creates the buckets at its first start.
    TRUSS_TRY(schema::check_contents(db.tx, [&](const schema::ContentFault& fault) {
      using enum schema::FaultKind;
      const std::string what = "bucket " + std::string(fault.place) + ": " + fault.what;
      if (fault.kind == kUnreadable) {
        if (unreadable.empty()) unreadable = what;
      } else if (fault.kind == kMissingRevisions) {
        if (gap.empty()) gap = fault.what;
      } else {
        // Page checksums prove that a record is what its writer stored.
        tolerate(what, fault.kind == kInvalid && !bolt::meta_of(db.tx).root_checksum);
      }
    }));
    if (!unreadable.empty()) return fail(Code::kCorruption, unreadable);
    return gap;
  }

  Result<DbComparison> check_db() {
    TRUSS_ASSIGN(const std::string gap, check_file());
    if (!gap.empty()) return DbComparison{.missing = gap};
    auto read = history::read_history(files, e);
    if (!read && read.error().code == Code::kCorruption) return Unexpected(read.error());
    if (!read) return DbComparison();  // A running member may have purged a segment.
    DbComparison fit = compare_with_log(past.emplace(*std::move(read)), e);
    if (!fit.wrong.empty()) tolerate(fit.wrong, true);
    return fit;
  }

  /// Checks the newest transaction, and retries if a concurrent commit may have caused a finding.
  /// If that happens in every attempt, it records that doubt and falls back to bolt::check_live().
  Result<> examine_newest() {
    for (int i = 1; i <= kExaminations; ++i) {
      TRUSS_TRY(restart_watch());
      const auto fit = check_db();
      if (!fit && fit.error().code != Code::kCorruption) return Unexpected(fit.error());
      const bool found = !fit || !(fit->mismatch + fit->missing + wrong_data + harmless).empty();
      if (found && watch->moved_on()) {
        wrong_data = harmless = "";
        continue;
      }
      if (fit) {
        e.examination.mismatch = fit->mismatch;
        if (fit->no_common_write) e.examination.doubt = Examination::Doubt::kNoCommonWrite;
        if (!fit->missing.empty())
          e.database = {DatabaseCondition::kMissingRevisions, fit->missing};
      } else {
        note_corruption(fit.error().message);
      }
      return {};
    }
    e.examination.doubt = Examination::Doubt::kKeptChanging;
    const auto note = [&](const std::string& fault) { note_corruption(fault); };
    TRUSS_TRY(bolt::check_live(files, path, note, [&](double done) {
      if (progress) progress(done);
      return Result<>();
    }));
    return {};
  }

  /// Records the previous transaction as a fallback if the last one is corrupt. If some pages of
  /// the last transaction never reached the disk, each page can still look valid on its own.
  void check_previous_transaction() {
    const auto newest = [&] {
      return OpenDb::read(files, path).transform([](const OpenDb& db) { return db.tx.id(); });
    };
    const auto seen = newest();
    const auto root = bolt::find_sound_root(files, path);
    if (!root || !root->older) return;
    auto before = read_db(files, path, root->meta.txid);
    if (!before || seen != newest()) return;  // another process is writing
    e.examination.previous = *std::move(before);
    note_corruption(root->damage);
  }

  /// Reports stored values that differ from the WAL, and values that could not be compared. The
  /// comparison is discarded if a member has committed in the meantime.
  Result<> examine_values() {
    if (!past || watch->moved_on()) TRUSS_TRY(restart_watch());
    TRUSS_ASSIGN(const std::string head, bolt::read_head(*file));
    const auto choice = bolt::choose_meta(head, path);
    const auto values = past ? compare_values(files, e.paths, *past) : compare_values(files, e);
    const bool compared = values && !watch->moved_on();
    if (compared && values->wrong.empty()) {
      e.examination.unchecked_values = values->unchecked;
      e.examination.has_last_write = values->has_last_write;
    }
    e.examination.lacks_checksums = choice && !choice->meta.root_checksum;
    if (e.examination.lacks_checksums && (!compared || values->unchecked > 0)) {
      e.examination.unchecked =
          "the database has no checksums, and " +
          (compared ? std::to_string(values->unchecked) + " of its" : std::string("its")) +
          " values could not be compared with the WAL; keys that last changed at or before "
          "revision " +
          std::to_string(compared ? values->unchecked_through : e.db->revision) +
          " may be wrong or missing";
    }
    if (!compared || (values->wrong.empty() && values->wrong_metadata.empty())) return {};
    // Wrong values replace an earlier finding only if they are `isolated`: the rest fits the WAL.
    if (!values->isolated && (!e.examination.mismatch.empty() || e.db_lost())) return {};
    e.examination.mismatch.clear();
    e.database = {DatabaseCondition::kWrongValues, values->message()};
    return {};
  }
};

}  // namespace

Result<> Directory::examine_db(const Progress& progress) {
  if (!evidence_.has_db() || evidence_.db_is(DatabaseCondition::kEmpty)) return {};
  tool::UnlockedFiles files(*fs_);
  return Examiner{files, evidence_, progress.database_share}.run();
}

}  // namespace truss::waltool
