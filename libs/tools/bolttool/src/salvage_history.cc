#include "truss/bolttool/salvage_history.h"

#include <algorithm>

#include "truss/recovery/database_end.h"
#include "truss/schema/key_value.h"
#include "truss/snap/image.h"
#include "truss/tool/member_files.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/wal_tail.h"

// salvage_history() runs after the page-level salvage, and changes its result in these steps:
// 1. It removes the records that cannot be decoded, if there are any.
// 2. It replays the member's WAL to restore missing records (see waltool/refill.h).
// 3. It marks the revisions that are still missing as compacted, and reports them.
namespace truss::bolttool {
namespace {

using waltool::OpenDb;

/// Returns what `scan` finds in the database at `path`, or nullopt if the file is not a readable
/// etcd database.
template <class Found>
std::optional<Found> scan_history(FileSystem& fs, const std::string& path,
                                  Result<Found> (*scan)(bolt::Tx&)) {
  auto db = OpenDb::read(fs, path);
  if (!db || !db->find(schema::BucketId::kKey).value_or(std::nullopt)) return std::nullopt;
  auto found = scan(db->tx);
  return found ? std::optional(*std::move(found)) : std::nullopt;
}

bool has_readable_history(FileSystem& fs, const std::string& path) {
  return scan_history(fs, path, schema::missing_revisions).has_value();
}

/// Marks the missing revisions as compacted, so that no client mistakes a partial history for a
/// complete one.
Result<> mark_missing(FileSystem& fs, const std::string& path,
                      const schema::MissingHistory& missing) {
  if (missing.revisions.empty()) return {};
  TRUSS_ASSIGN(OpenDb db, OpenDb::edit(fs, path));
  TRUSS_TRY(schema::mark_missing_compacted(db.tx, missing));
  return db.tx.commit();
}

/// Returns the revisions from 2 to `newest` that are in `ranges`, as ascending, separate ranges.
std::vector<schema::RevisionRange> merged(std::vector<schema::RevisionRange> ranges,
                                          std::int64_t newest) {
  std::ranges::sort(ranges, {}, &schema::RevisionRange::first);
  std::vector<schema::RevisionRange> out;
  for (const schema::RevisionRange& range : ranges) {
    const std::int64_t first =
        std::max<std::int64_t>(range.first, 2);  // Revision 1 has no records.
    const std::int64_t last = std::min(range.last, newest);
    if (first > last) continue;
    if (out.empty() || first - 1 > out.back().last) out.push_back({first, last});
    out.back().last = std::max(out.back().last, last);
  }
  return out;
}

waltool::SalvageLosses losses_of(const SalvageReport& report, const schema::Meta& meta) {
  const auto is_beyond_keys = [](const SalvageReport::Note& note) {
    return note.bucket != schema::bucket_name(schema::BucketId::kKey);
  };
  std::vector<schema::RevisionRange> ranges;
  ranges.reserve(report.lost_revisions.size() + report.orphan_revisions.size());
  for (const auto& [first, last] : report.lost_revisions) ranges.push_back({first, last});
  // After the last compaction, the records themselves show whether an orphan page was incomplete.
  for (const auto& [first, last] : report.orphan_revisions)
    ranges.push_back({first, std::min(last, meta.compacted().value_or(0))});
  return {
      .any = !report.whole(),
      .beyond_keys = report.notes_left_out > 0 || std::ranges::any_of(report.notes, is_beyond_keys),
      .guessed_root = report.homeless,
      .revisions = merged(std::move(ranges), INT64_MAX)};
}

Result<> check_snapshot_hash(FileSystem& fs, const std::string& path, Salvaged& salvaged) {
  const Result<bool> hashed = recovery::verify_end(fs, path);
  if (!hashed && hashed.error().code != Code::kCorruption) return Unexpected(hashed.error());
  if (hashed) {
    if (*hashed) salvaged.hash = SnapshotHash::kValid;
  } else if (snap::has_image_hash(fs.stat(path).value_or(FileInfo()).size)) {
    salvaged.hash = SnapshotHash::kWrong;
    salvaged.damage.emplace_back(
        "the snapshot does not match its SHA-256 hash; the new hash of the result does not show "
        "that its data is correct");
  } else if (salvaged.report.whole()) {
    salvaged.damage.emplace_back(
        "the file ends neither with a complete page nor with a complete SHA-256 hash");
  }
  return {};
}

/// Removes the records that no member can have written, from an etcd database without checksums.
Result<> drop_invalid_records(FileSystem& fs, const std::string& path, SalvageReport& report) {
  TRUSS_ASSIGN(OpenDb db, OpenDb::edit(fs, path));
  std::vector<std::string> invalid;
  TRUSS_TRY(db.each_pair(schema::BucketId::kKey, [&](const bolt::KeyValue& pair) {
    const auto at = schema::decode_revision(pair.key);
    if (!pair.is_bucket && (!at || !schema::decode_key_value(pair.value))) {
      invalid.emplace_back(pair.key);
      if (at) report.lost_revisions.emplace_back(at->revision.main, at->revision.main);
    }
    return Result<>();
  }));
  if (invalid.empty()) return {};
  TRUSS_ASSIGN(bolt::Bucket keys, db.make(schema::BucketId::kKey));
  for (const std::string& key : invalid) TRUSS_TRY(keys.remove(key));
  report.pairs -= invalid.size();
  report.lost_elements += invalid.size();
  report.invalid_records = invalid.size();
  report.doubtful_pages = true;
  return db.tx.commit();
}

/// Whether the file has etcd's bucket `members_removed`. Other programs may have a bucket `key`
/// too.
bool has_etcd_buckets(FileSystem& fs, const std::string& path) {
  auto db = OpenDb::read(fs, path);
  return db && db->find(schema::BucketId::kMembersRemoved).value_or(std::nullopt);
}

/// Reports a WAL that cannot supply every acknowledged write after the database `dir.db`, by the
/// rule with which `snapctl cut` rejects a directory.
void check_wal_tail(FileSystem& fs, const waltool::DataDir& dir, Salvaged& salvaged) {
  const auto evidence = waltool::Directory(fs, dir).read();
  if (evidence && !evidence->db) return;  // salvage_history() reports an unusable database.
  const std::string loss =
      evidence ? waltool::plan_tail(*evidence).problem : evidence.error().message;
  if (loss.empty()) return;
  salvaged.has_lost_entries = true;
  waltool::Refill& log = salvaged.refilled;
  if (log.unknown_keys.empty()) log.unknown_keys = "the result may lack acknowledged writes";
  if (log.damage.empty() && log.why_not.empty())
    salvaged.damage.push_back("acknowledged writes may be missing: " + loss);
}

Result<> replay_wal(FileSystem& fs, const SalvageFiles& files, waltool::SalvageLosses& losses,
                    Salvaged& salvaged) {
  const auto where = waltool::locate(fs, files.source, files.wal_dir);
  if (!where || where->db != files.source) {  // A nearby WAL does not belong to a copy.
    if (!files.wal_dir.empty())
      salvaged.refilled.why_not = "--wal-dir requires a database that is in its data directory";
    if (files.in_place) return {};
    salvaged.newer_entries = waltool::warning_of_newer_entries(fs, files.source, 0);
    if (salvaged.newer_entries.empty() && datadir::find(fs, files.source).db == files.source)
      salvaged.newer_entries =
          "the member's WAL, which may hold newer writes, was not found (see --wal-dir)";
    return {};
  }
  if (exists(fs, where->remember_undo())) TRUSS_TRY(tool::check_no_interrupted_reset(fs, *where));
  using enum waltool::RefillTarget;
  auto refilled =
      waltool::refill(fs, *where, files.result, files.in_place ? kSameMember : kNewCluster, losses);
  // A full disk must not pass for lost data.
  if (!refilled && refilled.error().code == Code::kResourceExhausted &&
      refilled.error().sys_errno != 0)
    return Unexpected(refilled.error());
  salvaged.has_log = refilled.has_value();
  salvaged.refilled =
      refilled ? *std::move(refilled) : waltool::Refill{.why_not = refilled.error().message};
  salvaged.damage.insert(salvaged.damage.end(), salvaged.refilled.damage.begin(),
                         salvaged.refilled.damage.end());
  if (!files.is_directory || files.in_place) return {};
  waltool::DataDir with_result = *where;
  with_result.db = files.result;
  check_wal_tail(fs, with_result, salvaged);
  return {};
}

/// Corrects what the page-level salvage has reported about the gaps that the WAL has filled since.
void close_refilled_gaps(Salvaged& s) {
  if (s.refilled.first == raft::Index()) return;
  for (const SalvageReport::RevisionGap& gap : s.report.revision_gaps) {
    const auto overlaps = [&](const schema::RevisionRange& missing) {
      return missing.first <= gap.last && gap.first <= missing.last;
    };
    if (std::ranges::any_of(s.missing->revisions, overlaps) ||
        (s.end_unknown() && gap.last > s.last_known()))
      continue;
    --s.report.open_gaps;
    if (gap.note)
      s.report.notes[*gap.note].what = "the keys of this page were restored from the WAL";
  }
}

/// The WAL names the keys that the lost records affect. Returns why other keys may be affected too,
/// or an empty string if none can be. `s.missing` is set only for an etcd database.
std::string why_keys_are_unknown(const Salvaged& s) {
  const waltool::Refill& log = s.refilled;
  if (s.hash == SnapshotHash::kWrong)
    return "the wrong hash does not show which bytes have changed";
  if (!s.missing && !s.intact()) return "the names of the keys were lost with their pages";
  if (s.has_older_loss) return "intact pages do not show which records were lost or changed";
  if (!log.unknown_keys.empty()) return log.unknown_keys;
  if (log.rebuilt) return "";
  if (!s.has_log && s.missing && (!s.missing->revisions.empty() || s.end_unknown()))
    return "only the member's WAL can show which keys the missing revisions changed";
  if (!s.newer_entries.empty()) return s.newer_entries;
  if (s.report.doubtful_pages || s.report.orphan_pairs > 0)
    return "some records come from pages that may be corrupt or outdated";
  if (losses_of(s.report, {}).beyond_keys)
    return "the corruption may extend to the leases, the users or the position in the log";
  if (!s.has_log && !s.report.lost_revisions.empty()) return "the newest revisions may be lost";
  if (s.report.has_checksums || s.hash == SnapshotHash::kValid || log.all_values_checked) return "";
  return "the file has no checksums, and not every value could be compared with a WAL";
}

}  // namespace

AffectedKeys Salvaged::affected_keys() const {
  return {refilled.affected_keys, why_keys_are_unknown(*this)};
}

bool Salvaged::may_lack_records() const {
  if (has_lost_entries) return true;
  if (refilled.rebuilt) return false;
  const bool lost_pages =
      report.open_gaps > 0 || report.homeless || report.doubtful_pages || report.conflicts > 0;
  // The WAL restores only the bucket `key`, whose remaining losses are among the missing revisions.
  const bool is_checked = has_log && refilled.why_not.empty() && !losses_of(report, {}).beyond_keys;
  const bool lost_elements = !is_checked && (report.lost_elements > 0 || report.orphan_pairs > 0);
  return lost_pages || lost_elements || (missing && !missing->revisions.empty()) ||
         has_older_loss || hash == SnapshotHash::kWrong || is_replay_in_doubt() ||
         !refilled.affected_keys.empty() || refilled.keys_in_doubt > 0;
}

Result<> salvage_history(FileSystem& fs, const SalvageFiles& files, Salvaged& salvaged) {
  TRUSS_TRY(check_snapshot_hash(fs, files.source, salvaged));
  if (!has_readable_history(fs, files.result)) {
    if (!has_etcd_buckets(fs, files.result)) return {};
    TRUSS_TRY(drop_invalid_records(fs, files.result, salvaged.report));
    if (const std::uint64_t count = salvaged.report.invalid_records; count > 0)
      salvaged.damage.push_back(
          "records of the bucket key that cannot be decoded and were skipped: " +
          std::to_string(count));
    if (!has_readable_history(fs, files.result)) {
      salvaged.damage.emplace_back(
          "etcd's bucket key or meta is unusable, so the WAL was not replayed");
      return {};
    }
  }
  const auto facts = waltool::read_db(fs, files.result);
  waltool::SalvageLosses losses = losses_of(salvaged.report, facts ? facts->meta : schema::Meta());
  TRUSS_TRY(replay_wal(fs, files, losses, salvaged));
  salvaged.missing = scan_history(fs, files.result, schema::missing_history);
  if (!salvaged.missing) return {};
  TRUSS_TRY(mark_missing(fs, files.result, *salvaged.missing));
  // The remaining records reveal no loss among compacted revisions or inside a revision.
  std::vector<schema::RevisionRange>& revisions = salvaged.missing->revisions;
  revisions.insert(revisions.end(), losses.revisions.begin(), losses.revisions.end());
  revisions = merged(revisions, salvaged.missing->last);
  close_refilled_gaps(salvaged);
  // `key_count` counts the keys that have a version whose predecessor is missing.
  salvaged.has_older_loss = salvaged.intact() && salvaged.missing->key_count > 0;
  if (salvaged.has_older_loss) {
    salvaged.damage.push_back("the versions of key " +
                              truss::quoted(salvaged.missing->keys.front()) +
                              " do not follow each other, so a record is corrupt or was lost, for "
                              "example in an earlier salvage");
  }
  if (losses.guessed_root && !salvaged.refilled.rebuilt) {
    salvaged.damage.emplace_back(
        "leases, users and roles may be lost or outdated; if the cluster used authentication, "
        "check that it is still enabled");
  }
  return {};
}

}  // namespace truss::bolttool
