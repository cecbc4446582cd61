#include <algorithm>
#include <set>

#include "history/matching.h"
#include "number.h"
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

using history::match_newest;
using history::NewestMatch;
using history::Requests;
using history::Step;

/// The guard of a deletion, which holds for every existing key.
constexpr std::int64_t kAnyRevision = INT64_MIN;

/// Returns the mod revision that the request's first key needs for a write, with 0 for an absent
/// key. Only the deletion of one key and a transaction like Kubernetes' have such a guard.
std::optional<std::int64_t> guard_of(const history::Request& request) {
  using enum mvcc::CompareTarget;
  if (!request.unhindered || request.steps().empty()) return std::nullopt;
  const Step& first = request.steps().front();
  if (first.is_range || !first.on_success) return std::nullopt;
  if (first.kind == Step::Kind::kDelete) return kAnyRevision;
  if (!request.conditional()) return std::nullopt;
  const Step& second = request.steps()[1];
  if (second.kind != Step::Kind::kPut || !second.on_success) return std::nullopt;
  const bool absent =
      first.number == 0 && (first.requires_equal(kVersion) || first.requires_equal(kCreate));
  return absent || first.requires_equal(kMod) ? std::optional(first.number) : std::nullopt;
}

/// If none of the requests created a revision, each of them saw the keys as the database has them
/// now. Returns a transaction that contradicts this, or null. A transaction contradicts it if its
/// guard holds for the current keys, or if the transactions expect many different revisions: a
/// client may use a stale revision once, but it then reads the key again and succeeds.
const history::Request* contradicting_guard(const history::History& past, Requests requests) {
  constexpr std::size_t kManyVersions = 3;
  std::set<std::int64_t> expected;
  const history::Request* satisfied = nullptr;
  for (const history::Request& request : requests) {
    const auto guard = guard_of(request);
    if (!guard) continue;
    if (*guard > 0) expected.insert(*guard);
    if (expected.size() >= kManyVersions) return &request;
    const history::Record* now = past.live(request.steps().front().key, past.revision);
    const bool holds =
        now == nullptr ? *guard == 0 : *guard == kAnyRevision || *guard == now->revision;
    if (holds && satisfied == nullptr) satisfied = &request;
  }
  return satisfied;
}

std::string lacking_write(const NewestMatch& match) {
  return "the database has applied entry " + number(match.lacking->index) +
         " but does not contain the value that the entry wrote";
}

/// Returns those of `requests` that are in the entries (after, through].
Requests between(Requests requests, raft::Index after, raft::Index through) {
  const auto end = std::ranges::upper_bound(requests, through, {}, &history::Request::index);
  return {std::ranges::upper_bound(requests.begin(), end, after, {}, &history::Request::index),
          end};
}

/// The result of comparing a database with its WAL. See Examination.
struct DbComparison {
  std::string mismatch{};
  bool no_common_write = false;  ///< the WAL has changes, but the database shows none of them
  std::string missing{};         ///< describes revisions that the database should have, but lacks
  std::string wrong{};  ///< a difference that cannot tell a corrupt database from a foreign one
};

/// Checks that a database belongs to a WAL: its newest revisions must match the last applied
/// entries. If those entries may all have failed, contradicting_guard() checks whether that is
/// plausible. The guard of a request is the mod revision that it requires. Does no I/O.
struct LogComparison {
  const history::History& past;
  const Evidence& evidence;
  const raft::Index applied = past.applied;

  DbComparison run() const {
    if (applied == raft::Index(0)) return {};
    if (applied <= founded_through(evidence)) return as_restored();
    // A leader's snapshot has replaced such entries, which may never have been committed.
    if (applied <= superseded_through(evidence)) return {};
    const raft::Index near =
        applied - std::min<std::uint64_t>(applied.value(), history::History::kMaxNewest);
    if (past.near_fault) return past_corruption(near);
    // If the recent entries explain no revision, all entries are compared.
    const bool suffices =
        past.newest.empty() ||
        match_newest(past, between(past.readable, near, applied), false).revisions > 0;
    return check_entries(suffices ? std::max(near, past.after) : past.after);
  }

  /// Checks the applied entries after the WAL's last corruption, which is reported separately. They
  /// may be few, so only a write that the database lacks counts, and it proves no mismatch.
  DbComparison past_corruption(raft::Index after) const {
    const raft::Index last = std::max(applied, evidence.state.commit);
    for (const IndexRange& corrupt : evidence.entries.not_good({after + 1, last}))
      after = std::max(after, corrupt.last);
    const NewestMatch found = match_newest(past, between(past.readable, after, applied), false);
    return {.wrong = found.lacking != nullptr ? lacking_write(found) : ""};
  }

  /// Returns true if a member has started on this database. A member stores its client URLs at
  /// startup, whereas a restore stores none.
  bool has_served() const {
    return std::ranges::any_of(evidence.db->membership.members,
                               [](const auto& member) { return !member.client_urls.empty(); });
  }

  /// Checks a database that has applied no entry since it was restored. Such a database must not
  /// contain the writes of later entries.
  DbComparison as_restored() const {
    const Requests later = between(past.newer, applied, evidence.state.commit);
    const auto made = std::span(past.newest).first(match_newest(past, later, true).revisions);
    // Matching deletes prove nothing, because any lease revocation could explain them.
    if (std::ranges::any_of(made, [](const history::Record* one) { return !one->tombstone; }))
      return DbComparison{
          "the database is freshly restored but already contains the writes of the entries after " +
          number(applied) + ", so the member would apply them a second time"};
    if (later.empty() || has_served()) return DbComparison{.no_common_write = !later.empty()};
    return DbComparison{
        .mismatch =
            "the database is freshly restored but the WAL already has writes. The member would "
            "apply those writes to the wrong data, unless it wrote them itself during its first "
            "start on this database",
        .no_common_write = true};
  }

  /// Compares the applied entries after `after` with the newest revisions.
  DbComparison check_entries(raft::Index after) const {
    const Requests log = between(past.readable, after, applied);
    // This is false if the cluster started empty but has revisions that its entries cannot explain.
    const auto accounts_for_all = [&](const NewestMatch& match) {
      return after > raft::Index(0) ||
             (match.revisions == past.newest.size() && past.revision - 1 <= std::ssize(log));
    };
    const std::string revision = "revision " + std::to_string(past.revision);
    const NewestMatch found = match_newest(past, log, false);
    if (found.lacking != nullptr) {
      const std::string lacks = lacking_write(found);
      // A database that matches an earlier entry belongs to this WAL, but has lost its last writes.
      const NewestMatch earlier = match_newest(past, log, true);
      if (past.revision > 1 && (earlier.revisions == 0 || !accounts_for_all(earlier)))
        return {lacks + ", and the database contains other writes instead"};
      return {.missing = lacks + ": the changes after " + revision + " are missing"};
    }
    if (!accounts_for_all(found)) {
      return {"the database is at " + revision + " after entry " + number(applied) +
              ", which the WAL's entries cannot have produced; a restored database may have "
              "been combined with an old WAL"};
    }
    if (found.revisions > 0 || past.newest.empty()) return {};
    const history::Request* contradiction = contradicting_guard(past, log);
    if (contradiction == nullptr) return {.no_common_write = !log.empty()};
    return {"no WAL entry created the database's " + revision + ", and entry " +
            number(contradiction->index) +
            " was applied to data that differs from the data in this database"};
  }
};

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
    DbComparison fit = LogComparison{past.emplace(*std::move(read)), e}.run();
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
