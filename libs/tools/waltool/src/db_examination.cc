#include <algorithm>

#include "db_against_log.h"
#include "truss/bolt/bolt.h"
#include "truss/bolt/freelist_page.h"
#include "truss/bolt/live_check.h"
#include "truss/bolt/meta_pages.h"
#include "truss/bolt/sound_root.h"
#include "truss/bolt/walk.h"
#include "truss/schema/buckets.h"
#include "truss/schema/key_value.h"
#include "truss/schema/membership.h"
#include "truss/schema/meta.h"
#include "truss/schema/readable.h"
#include "truss/schema/revision.h"
#include "truss/tool/unlocked_files.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/value_check.h"

// Implements examine_db(), which runs three checks and records their findings in the Evidence:
// 1. examine_newest() reads all pages and records, and compares the newest revisions with the WAL.
// 2. check_previous_transaction() stores an intact older transaction in `db_before`.
// 3. examine_values() compares the stored values with their puts in the WAL.
// `db_error` describes corruption and makes db_lost() true. `db_loads` means that a member would
// load the database despite that error. `db_mismatch` says why the database belongs to another WAL,
// and `db_unproved` means that the database shows none of the WAL's changes.
namespace truss::waltool {
namespace {

// A running member may reuse pages while they are being read. Each retry uses the newest root.
constexpr int kExaminations = 2;

Result<> read_pages(bolt::Tx& tx, const std::function<void(double)>& progress) {
  bolt::PageSet reached(tx.view().page_limit);
  auto faults = bolt::walk_tree(tx.view(), tx.meta(), true, 1, reached, nullptr, progress);
  if (!faults.empty()) return Unexpected(std::move(faults.front()));
  if (tx.meta().freelist == bolt::kNoFreelist) return {};
  TRUSS_ASSIGN(const auto list, bolt::read_freelist(tx.view(), tx.meta()));
  for (const std::uint64_t id : list.ids)
    if (reached.contains(id))
      return fail(Code::kCorruption,
                  "page " + std::to_string(id) + " is in use but is also on the freelist");
  return {};
}

std::string missing_revisions_text(std::int64_t first, std::int64_t last) {
  const std::string from = std::to_string(first);
  return first == last ? "revision " + from + " is missing"
                       : "revisions " + from + " to " + std::to_string(last) + " are missing";
}

/// Reads every record in the `key` bucket, and describes the first revisions after the last
/// compaction that have no record. A lost page write leaves such a gap in a valid tree.
Result<std::string> check_history(bolt::Tx& tx) {
  TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(tx));
  TRUSS_ASSIGN(const auto bucket, tx.bucket(schema::bucket_name(schema::BucketId::kKey)));
  std::string gap;
  if (!bucket) return gap;
  std::int64_t next = std::max<std::int64_t>({meta.scheduled_compact.value_or(0),
                                              meta.finished_compact.value_or(0), 1}) +
                      1;
  bolt::Cursor cursor = bucket->cursor();
  TRUSS_ASSIGN(auto pair, cursor.first());
  while (pair) {
    TRUSS_ASSIGN(const auto at, schema::decode_revision(pair->key));
    TRUSS_TRY(schema::decode_key_value(pair->value));
    if (at.revision.main > next && gap.empty())
      gap = missing_revisions_text(next, at.revision.main - 1);
    next = std::max(next, at.revision.main + 1);
    TRUSS_ASSIGN(pair, cursor.next());
  }
  return gap;
}

Result<DbComparison> check_db(FileSystem& fs, const DataDir& dir, const Evidence& evidence,
                              const std::function<void(double)>& progress) {
  TRUSS_ASSIGN(const auto db, bolt::DB::open(fs, dir.db, {.read_only = true, .low_memory = true}));
  TRUSS_ASSIGN(auto tx, db->begin_read());
  TRUSS_TRY(read_pages(tx, progress));
  TRUSS_ASSIGN(const std::string gap, check_history(tx));
  TRUSS_TRY(schema::read_leases(tx));
  TRUSS_TRY(schema::read_alarms(tx));
  TRUSS_TRY(schema::read_membership(tx));
  if (!gap.empty()) return DbComparison{.missing = gap};
  return compare_with_log(fs, dir, evidence, tx);
}

Result<std::uint64_t> newest_transaction(FileSystem& fs, const std::string& path) {
  TRUSS_ASSIGN(const auto db, bolt::DB::open(fs, path, {.read_only = true, .low_memory = true}));
  TRUSS_ASSIGN(const auto tx, db->begin_read());
  return tx.id().value();
}

/// Records the previous transaction as a fallback if the last one is corrupt. If some pages of the
/// last transaction never reached the disk, each page can still look valid on its own.
void check_previous_transaction(FileSystem& files, const std::string& path, Evidence& evidence) {
  const auto newest = newest_transaction(files, path);
  const auto root = bolt::find_sound_root(files, path);
  if (!root || !root->older) return;
  auto before = read_db(files, path, root->meta.txid);
  if (!before || newest != newest_transaction(files, path)) return;  // another process is writing
  evidence.db_before = *std::move(before);
  if (evidence.db_error.empty()) evidence.db_error = schema::with_revisions(root->damage);
}

/// Checks the newest transaction, and retries if a concurrent commit may have caused a finding. If
/// that happens in every attempt, it sets `db_unsettled` and falls back to bolt::check_live().
Result<> examine_newest(FileSystem& files, const DataDir& dir, Evidence& evidence,
                        const std::function<void(double)>& progress) {
  for (int i = 1; i <= kExaminations; ++i) {
    TRUSS_ASSIGN(const auto file, files.open(dir.db, {}));
    TRUSS_ASSIGN(const auto watch, bolt::CommitWatch::begin(*file));
    const auto fit = check_db(files, dir, evidence, progress);
    if (!fit && fit.error().code != Code::kCorruption) return Unexpected(fit.error());
    if ((!fit || !fit->mismatch.empty() || !fit->missing.empty()) && watch.moved_on()) continue;
    if (fit) {
      evidence.db_mismatch = fit->mismatch;
      evidence.db_unproved = fit->unproved;
      evidence.db_error = fit->missing;
      // A member does not notice missing revisions at startup.
      evidence.db_loads = !fit->missing.empty();
    } else {
      evidence.db_error = schema::with_revisions(fit.error().message);
    }
    return {};
  }
  evidence.db_unsettled = true;
  const auto note = [&](const std::string& fault) {
    if (evidence.db_error.empty()) evidence.db_error = schema::with_revisions(fault);
  };
  TRUSS_TRY(bolt::check_live(files, dir.db, note, [&](double done) {
    if (progress) progress(done);
    return Result<>();
  }));
  return {};
}

/// Reports stored values that differ from the WAL, and values that could not be compared. The
/// comparison is discarded if a member has committed in the meantime.
Result<> examine_values(FileSystem& files, const DataDir& dir, Evidence& evidence) {
  TRUSS_ASSIGN(const auto file, files.open(dir.db, {}));
  TRUSS_ASSIGN(const auto watch, bolt::CommitWatch::begin(*file));
  TRUSS_ASSIGN(const std::string head, bolt::read_head(*file));
  const auto choice = bolt::choose_meta(head, dir.db);
  const auto values = compare_values(files, dir, evidence);
  const bool compared = values && !watch.moved_on();
  evidence.db_lacks_checksums = choice && !choice->meta.root_checksum;
  if (evidence.db_lacks_checksums && (!compared || values->unchecked > 0)) {
    evidence.db_unchecked =
        "the database has no checksums, and " +
        (compared ? std::to_string(values->unchecked) + " of its" : std::string("its")) +
        " values could not be compared with the WAL; keys that last changed at or before "
        "revision " +
        std::to_string(compared ? values->unchecked_through : evidence.db->revision) +
        " may be wrong or missing";
  }
  if (!compared || (values->wrong.empty() && values->wrong_metadata.empty())) return {};
  // Wrong values replace an earlier finding only if they are `isolated`: the rest fits the WAL.
  if (!values->isolated && (!evidence.db_mismatch.empty() || evidence.db_loads)) return {};
  evidence.db_mismatch.clear();
  evidence.db_error = values->message();
  evidence.db_loads = evidence.db_wrong_values = true;
  return {};
}

}  // namespace

Result<> examine_db(FileSystem& fs, const DataDir& dir, Evidence& evidence,
                    const std::function<void(double)>& progress) {
  if (!evidence.has_db || evidence.db_empty) return {};
  tool::UnlockedFiles files(fs);
  if (evidence.db) TRUSS_TRY(examine_newest(files, dir, evidence, progress));
  if (!evidence.db_unsettled) check_previous_transaction(files, dir.db, evidence);
  if (!evidence.db || evidence.db_before || (evidence.db_lost() && !evidence.db_loads)) return {};
  return examine_values(files, dir, evidence);
}

}  // namespace truss::waltool
