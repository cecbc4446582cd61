#include "truss/waltool/refill.h"

#include <algorithm>

#include "history/matching.h"
#include "number.h"
#include "truss/schema/key_value.h"
#include "truss/waltool/directory.h"
#include "truss/waltool/value_check.h"
#include "wal_replay.h"

// refill() restores the missing records of a salvaged database from the member's WAL. It first
// checks that the two belong together; `foreign` means that they do not seem to. restore_keys()
// then corrects wrong values, replays the WAL, and names the keys that may still be wrong.
namespace truss::waltool {
namespace {

/// Everything that some requests may have written, in any branch.
struct KeysOfWrites {
  const history::Keys& known;
  std::set<std::string> keys{};
  std::vector<history::KeyId> unnamed{};
  std::vector<history::KeyRange> ranges{};
  std::set<std::int64_t> leases{};

  void add(const history::Request& request) {
    for (const history::Step& step : request.steps()) {
      if (step.kind == history::Step::Kind::kCompare) continue;
      if (step.kind == history::Step::Kind::kRevoke) {
        leases.insert(step.number);
      } else if (step.is_range) {
        ranges.push_back(known.ranges[step.key]);
      } else {
        unnamed.push_back(step.key);
      }
    }
  }
  /// Adds the names of the keys `unnamed` to `keys`.
  Result<> read_names(FileSystem& fs, const DataDir& dir) {
    TRUSS_ASSIGN(const history::KeyNames names, history::read_names(fs, dir, known, unnamed));
    for (const history::KeyId key : unnamed) keys.emplace(names[key]);
    return {};
  }
  /// Adds a stored key to `keys` if one of the ranges or leases includes it.
  void expand(const schema::KeyValueView& kv) {
    const auto covers = [&](const history::KeyRange& range) { return range.contains(kv.key); };
    if (leases.contains(kv.lease) || std::ranges::any_of(ranges, covers)) keys.emplace(kv.key);
  }
};

/// Adds the requests that may have created the lost revisions `range`: those between the requests
/// of the neighboring intact revisions. Returns false if the WAL does not reach back that far.
bool add_requests_of(const schema::RevisionRange& range, const history::History& past,
                     const history::Matching& matching, KeysOfWrites& written) {
  const auto& origins = matching.origins();
  const auto inside =
      std::ranges::lower_bound(origins, range.first, {}, &history::Origin::revision);
  const auto after = std::ranges::upper_bound(origins, range.last, {}, &history::Origin::revision);
  if (std::max<std::int64_t>(range.first, 2) < matching.logged_from()) return false;
  const std::ptrdiff_t end = after == origins.end() ? std::ssize(past.requests) : after->last;
  for (std::ptrdiff_t n = inside == origins.begin() ? 0 : (inside - 1)->first + 1; n < end; ++n)
    written.add(past.requests[static_cast<std::size_t>(n)]);
  return true;
}

/// Returns every key that may be lost, outdated or resurrected because the database has missing or
/// wrong records in the revisions `lost`. That includes the keys of the entries that the database
/// has yet to apply, whose compares may see those records. Returns nullopt if the WAL does not show
/// what those revisions changed. *Errors:* kCorruption; I/O.
Result<std::optional<std::set<std::string>>> keys_affected_by(
    FileSystem& fs, const Evidence& evidence, const std::vector<schema::RevisionRange>& lost) {
  TRUSS_ASSIGN(history::History past, history::read_history(fs, evidence));
  if (past.newer_opaque) return std::nullopt;
  past.floor = INT64_MAX;  // Compares cannot be evaluated on incomplete records.
  const history::Matching matching(past);
  KeysOfWrites old{past.keys};
  std::int64_t last_lost = 0;
  for (const schema::RevisionRange& range : lost) {
    if (!add_requests_of(range, past, matching, old)) return std::nullopt;
    last_lost = std::max(last_lost, range.last);
  }
  KeysOfWrites newer{past.keys};
  for (const history::Request& request : past.newer) newer.add(request);
  TRUSS_TRY(old.read_names(fs, evidence.paths));
  TRUSS_TRY(newer.read_names(fs, evidence.paths));

  TRUSS_ASSIGN(OpenDb db, OpenDb::read(fs, evidence.paths.db));
  TRUSS_TRY(db.each_record([&](const auto& at, const bolt::KeyValue& pair) -> Result<> {
    if (pair.value.empty()) return {};
    TRUSS_ASSIGN(const auto kv, schema::decode_key_value(pair.value));
    newer.expand(kv);
    if (at.revision.main <= last_lost)
      old.expand(kv);
    else
      old.keys.erase(std::string(kv.key));  // This record supersedes the lost ones.
    return {};
  }));
  old.keys.merge(newer.keys);
  return std::optional(std::move(old.keys));
}

/// Returns the revisions of the database `path` that lack records, in no particular order.
Result<std::vector<schema::RevisionRange>> incomplete_revisions(FileSystem& fs,
                                                                const std::string& path,
                                                                const SalvageLosses& losses) {
  TRUSS_ASSIGN(OpenDb db, OpenDb::read(fs, path));
  TRUSS_ASSIGN(auto missing, schema::missing_revisions(db.tx));
  missing.insert(missing.end(), losses.revisions.begin(), losses.revisions.end());
  return missing;
}

/// Reports the entries after `reached` that the member has, or once had, and that the result lacks.
void note_lost_entries(const Evidence& evidence, Index reached, Refill& out) {
  const auto ends_log = [&](const Fault& fault) {
    return !fault.resumed && !fault.no_entries && !fault.corrected &&
           fault.segment + 1 == evidence.segments.size();
  };
  if (evidence.last_known() > reached || evidence.ends_before_sync || evidence.lost_data) {
    out.unknown_keys = "the result may lack acknowledged writes after entry " + number(reached);
    out.damage.push_back("the entries after " + number(reached) + " are lost or were not replayed");
  } else if (has_corrupt_end(evidence, reached)) {
    out.unknown_keys = "the WAL ends with a corrupt record";
    out.damage.push_back(
        "the WAL has a corrupt record that no crash explains, so any entries after " +
        number(reached) + " are lost, and they may have been acknowledged");
  } else if (std::ranges::any_of(evidence.faults, ends_log)) {
    out.unknown_keys = "the WAL ends with a torn or corrupt record";
  }
}

/// Corrects values, replays the WAL, and determines which keys remain in doubt. `evidence`
/// describes the salvaged database.
Result<Refill> restore_keys(FileSystem& fs, const Evidence& evidence, RefillTarget target,
                            bool foreign, SalvageLosses& losses) {
  const DataDir& dir = evidence.paths;
  ValueCheck values{.unchecked = 1};  // Without a comparison, the values count as unchecked.
  // The result of a salvage without losses has the records that Directory has just compared.
  const auto& unchecked = evidence.examination.unchecked_values;
  if (!foreign && !losses.any && !evidence.db_lost() && unchecked) {
    values.unchecked = *unchecked;
  } else if (!foreign) {
    values = compare_values(fs, evidence).value_or(values);
  }
  const std::string finding = !values.wrong.empty() ? values.message()
                              : losses.any          ? ""
                                                    : evidence.database.error;
  const bool lacks_end = evidence.db_is(DatabaseCondition::kMissingRevisions);
  TRUSS_ASSIGN(auto lost, incomplete_revisions(fs, dir.db, losses));
  // A wrong record can be matched with its put only if no records are missing.
  if (!values.wrong.empty() && !losses.any && lost.empty())
    TRUSS_TRY(correct_values(fs, dir, values.wrong));
  if (!losses.any && evidence.db_is(DatabaseCondition::kWrongValues) && values.wrong.empty())
    values.wrong = values.wrong_metadata;
  losses.any |= !values.wrong.empty() || lacks_end;
  std::set<std::int64_t> corrupt;
  for (const WrongRecord& record : values.wrong) {
    corrupt.insert(record.revision);
    lost.push_back({record.revision, record.revision});
  }
  if (lacks_end) lost.push_back({evidence.db->revision, INT64_MAX});
  std::optional<std::set<std::string>> named;
  if (!lost.empty()) named = keys_affected_by(fs, evidence, lost).value_or(std::nullopt);

  TRUSS_ASSIGN(Refill out, replay_readable_ranges(fs, evidence, target, foreign, corrupt, losses));
  if (!finding.empty()) out.damage.push_back(finding);
  out.all_values_checked = values.unchecked == 0;
  TRUSS_ASSIGN(lost, incomplete_revisions(fs, dir.db, losses));
  if (out.rebuilt || (lost.empty() && corrupt.empty() && !lacks_end && out.why_not.empty()))
    return out;
  if (named)
    out.affected_keys = *std::move(named);
  else
    out.unknown_keys = "the WAL does not show which keys the missing revisions changed";
  for (const WrongRecord& record : values.wrong)
    out.affected_keys.insert({record.key, record.logged_key});
  return out;
}

}  // namespace

Result<Refill> refill(FileSystem& fs, const DataDir& dir, const std::string& db,
                      RefillTarget target, SalvageLosses& losses) {
  Directory directory(fs, dir);
  TRUSS_TRY(directory.read());
  const bool examined = directory.read(Depth::kDatabase).has_value();
  Evidence evidence = directory.evidence();
  // etcd's database has no checksums, so corruption can make it look like a database of another
  // history. Despite a mismatch, the WAL in the same data directory is therefore still tried. A WAL
  // from --wal-dir is rejected.
  const std::string own_wal = dir.default_wal();
  const bool separate = dir.wal != own_wal;
  if (!examined || evidence.db_lost()) evidence.examination.mismatch.clear();
  evidence.db = read_db(fs, db).value_or(schema::Summary());
  const std::vector<Mismatch> mismatches = mismatches_of(evidence);
  const bool foreign = !mismatches.empty() && mismatches.front().snap.empty();
  if (foreign && separate) {
    return Refill{.why_not = mismatches.front().why + "; to replay this WAL anyway, copy it to " +
                             own_wal + " and omit --wal-dir",
                  .unknown_keys = "the WAL belongs to another history"};
  }
  evidence.paths.db = db;
  TRUSS_ASSIGN(Refill out, restore_keys(fs, evidence, target, foreign, losses));
  if (target == RefillTarget::kNewCluster)
    note_lost_entries(evidence, std::max(out.last, evidence.applied()), out);
  if (foreign) {
    out.mismatch = mismatches.front().why;
    out.unknown_keys = "the WAL may belong to another history";
    out.damage.push_back(out.mismatch);
  }
  return out;
}

std::uint64_t count_revisions(const std::vector<schema::RevisionRange>& ranges) {
  std::uint64_t count = 0;
  for (const auto& [first, last] : ranges) count += static_cast<std::uint64_t>(last - first) + 1;
  return count;
}

std::string revision_ranges_text(const std::vector<schema::RevisionRange>& ranges) {
  constexpr std::size_t kNamed = 10;
  std::string out;
  for (std::size_t i = 0; i < std::min(kNamed, ranges.size()); ++i) {
    const auto& [first, last] = ranges[i];
    out += (out.empty() ? "" : ", ") + std::to_string(first);
    if (last > first) out += " to " + std::to_string(last);
  }
  if (ranges.size() > kNamed) out += " and more";
  return out.empty() ? "none" : out;
}

}  // namespace truss::waltool
