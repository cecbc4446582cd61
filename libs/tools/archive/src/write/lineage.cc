#include "write/lineage.h"

#include <algorithm>
#include <deque>
#include <set>

#include "format/crypto.h"
#include "truss/common/message.h"
#include "write/snapshot.h"

// Decides whether a cluster (the candidate) may begin a new timeline, which is a gapless history of
// base backups and later changes. `end` is the header of a timeline's last file. Each header has a
// fingerprint: digests of the oldest keys and of the oldest and newest puts.
//
// An "ancestor" is the last timeline, or a timeline from which it descends. check_lineage() first
// rejects a probable copy of a cluster that is still running. It then accepts a candidate if:
// 1. its RestoreMarker shows that it was restored from an ancestor and has replaced it; or
// 2. it has not diverged from (contradicted) `end`, and shares records with the last timeline; or
// 3. it contains an archived state of an ancestor, as after a restore from an ordinary snapshot.
namespace truss::archive {
namespace {

constexpr std::size_t kBaseBackupSamples = 32;

/// If the archived cluster ran on for longer than this after a restore, the restored one is a copy.
constexpr auto kLongestOverlap = std::chrono::hours(1);

/// A key's creation revision and its key_digest().
using Sample = std::pair<std::int64_t, std::string>;

/// The result of comparing a candidate's records with one fingerprint.
struct Comparison {
  const ObjectHeader* header;
  Fingerprint fingerprint;
  std::size_t matches = 0;  ///< The number of the candidate's puts that the fingerprint has.
  bool shares_key = false;
  bool contradicted = false;  ///< The fingerprint covers a record's revision, but lacks the record.

  void add(const schema::KeyValueView& kv) {
    const Detail detail = detail_of(*header);
    // Many clusters use the same key names, so an equal key does not count as a match.
    if (fingerprint.oldest_keys.covers(kv.create_revision))
      (fingerprint.oldest_keys.contains(key_digest(kv, detail)) ? shares_key : contradicted) = true;
    bool matched = false;
    for (const DigestWindow* window : {&fingerprint.oldest_puts, &fingerprint.newest_puts}) {
      if (window->size() == 0 && !window->covers(kv.mod_revision)) continue;
      // A put just outside the covered range can match the window, but cannot contradict it.
      if (kv.mod_revision < window->from - 1 || kv.mod_revision - 1 > window->to) continue;
      const bool found = window->contains(put_digest(kv, detail));
      matched |= found;
      contradicted |= !found && window->covers(kv.mod_revision);
    }
    matches += matched ? 1 : 0;
  }
};

/// The comparisons with one timeline: with its base backups, oldest first, and then with its end.
struct Ancestor {
  const ObjectHeader* end;
  const ObjectHeader* base_backup = nullptr;  ///< The newest one.
  std::vector<Comparison> comparisons{};
  std::size_t digest_matches = 0;  ///< How many of the candidate's puts match a revision digest.

  void compare_with(const ObjectHeader& header) {
    if (header.fingerprint.empty()) return;
    if (auto decoded = decode_fingerprint(header.fingerprint))
      comparisons.push_back({&header, *std::move(decoded)});
  }
  bool contradicted() const { return std::ranges::any_of(comparisons, &Comparison::contradicted); }
  /// \param by_name  a key with the same name and creation revision is enough
  bool shares_anything(bool by_name) const {
    return digest_matches > 0 ||
           std::ranges::any_of(comparisons, [&](const Comparison& comparison) {
             return comparison.matches > 0 || (by_name && comparison.shares_key);
           });
  }
};

/// Returns the timelines of the archived cluster, oldest first. The last one is that of `end`.
std::vector<Ancestor> ancestors_of(const Catalog& catalog, const ObjectHeader& end) {
  const std::uint64_t first = end.first_timeline != 0 ? end.first_timeline : end.id.timeline;
  std::vector<Ancestor> out;
  for (const Span& span : catalog.spans) {
    if (span.base_backup.id.timeline < first || span.base_backup.id.timeline > end.id.timeline)
      continue;
    if (out.empty() || out.back().end->timeline_uid != span.base_backup.timeline_uid)
      out.push_back({&span.end});
    out.back().end = &span.end;
    out.back().base_backup = &span.base_backup;
    out.back().compare_with(span.base_backup);
  }
  if (out.empty() || out.back().end->timeline_uid != end.timeline_uid) out.push_back({&end});
  out.back().end = &end;
  for (Ancestor& ancestor : out) ancestor.compare_with(*ancestor.end);
  return out;
}

/// Returns whether the put `kv` is the only change of one of the last revisions, according to the
/// content digests in `end`.
bool matches_revision_digest(const ObjectHeader& end, const Key& key, schema::KeyValueView kv) {
  const auto count = static_cast<std::int64_t>(end.revision_digests.size() / kShortDigestBytes);
  const std::int64_t index = kv.mod_revision - (end.revision - count) - 1;
  if (index < 0 || index >= count) return false;
  kv.mod_revision = 0;
  std::string records, buffer;
  add_record(records, Tag::kPut, canonical(kv, buffer));
  return ByteView(end.revision_digests)
      .substr(static_cast<std::size_t>(index) * kShortDigestBytes)
      .starts_with(short_digest(end.key_id.empty() ? Key{} : key, records));
}

/// Returns whether the candidate is at the endpoints of the archived cluster.
bool is_in_place(const ObjectHeader& end, const Candidate& candidate) {
  return candidate.at_known_endpoints || candidate.site == end.site;
}

/// Returns whether the archived cluster was healthy when its archiver stopped. It is then probably
/// still running, so a cluster in another place is a copy unless the operator says otherwise.
bool may_have_a_rival(const ObjectHeader& end, const Candidate& candidate) {
  return !is_in_place(end, candidate) && end.writer_state == WriterState::kReleased &&
         end.alert.empty();
}

/// Returns whether a restored candidate has replaced the archived cluster. A cluster that was
/// restored elsewhere is only a copy if the original accepted writes afterwards.
bool is_successor(const ObjectHeader& end, const RestoreMarker& marker,
                  const Candidate& candidate) {
  return end.steady_time - marker.steady_time <= kLongestOverlap &&
         (marker.revision == end.revision || is_in_place(end, candidate));
}

/// Returns whether a timeline's cluster and the candidate come from different restores.
bool differs_in_origin(const Ancestor& ancestor, const Candidate& candidate) {
  if (candidate.at_known_endpoints || !ancestor.base_backup || ancestor.base_backup->epoch == 0)
    return false;
  return ancestor.base_backup->origin != (candidate.marker ? candidate.marker->timeline_uid : "");
}

/// Returns whether the candidate contains a state of the timeline. A shared beginning is not
/// enough, because a rebuilt cluster repeats its first writes. Neither are equal sizes.
bool contains_state_of(const Ancestor& ancestor, const Candidate& candidate) {
  // Release 0.3 stored no fingerprints.
  if (ancestor.comparisons.empty()) return ancestor.digest_matches > 0;
  return std::ranges::any_of(ancestor.comparisons, [&](const Comparison& comparison) {
    const ObjectHeader& header = *comparison.header;
    if (comparison.contradicted || detail_of(header) == Detail::kMetadata) return false;
    if (header.id.kind == ObjectKind::kBaseBackup)
      return comparison.matches > 0 && candidate.revision >= header.revision;
    return comparison.matches + ancestor.digest_matches > 0 &&
           !ancestor.comparisons.front().contradicted;
  });
}

std::string why_rejected(const Ancestor& last, const Candidate& candidate) {
  if (candidate.revision == 1) return "it is empty";
  if (differs_in_origin(last, candidate))
    return "it and the archived cluster come from different restores";
  if (!candidate.diverged) {
    return last.contradicted() ? "its keys contradict the archived history"
                               : "it has none of the records that the archive has sampled";
  }
  if (candidate.cluster_id != last.end->cluster_id && !is_in_place(*last.end, candidate))
    return "it has another ID and other endpoints, and was not restored from this archive";
  if (detail_of(*last.end) == Detail::kMetadata)
    return "it was not restored from this archive, and encrypted contents cannot be compared";
  return "it does not contain any archived state";
}

}  // namespace

Result<Fingerprint> fingerprint_of(bolt::DB& db, std::int64_t revision, Detail detail) {
  Fingerprint out{{.from = 1}, {.from = 1}, {.from = 1, .to = revision}};
  // `keys` holds one more sample than the window, which shows up to where the window is complete.
  std::set<Sample> keys;
  std::deque<std::int64_t> newest;
  TRUSS_TRY(for_each_put(db, [&](const schema::KeyValueView& kv) {
    if (kv.mod_revision > revision) return;
    if (out.oldest_puts.size() < kBaseBackupSamples || kv.mod_revision == out.oldest_puts.to)
      out.oldest_puts.add(kv.mod_revision, put_digest(kv, detail), kBaseBackupSamples);
    if (keys.size() <= kBaseBackupSamples || kv.create_revision < keys.rbegin()->first) {
      keys.emplace(kv.create_revision, key_digest(kv, detail));
      if (keys.size() > kBaseBackupSamples + 1) keys.erase(std::prev(keys.end()));
    }
    newest.push_back(kv.mod_revision);
    if (newest.size() <= kBaseBackupSamples) return;
    out.newest_puts.from = newest.front() + 1;
    newest.pop_front();
  }));
  for (const Sample& key : keys) out.oldest_keys.add(key.first, key.second, kBaseBackupSamples);
  if (keys.size() < kBaseBackupSamples) out.oldest_keys.to = revision;
  if (out.oldest_puts.size() < kBaseBackupSamples) out.oldest_puts.to = revision;
  TRUSS_TRY(for_each_put(
      db,
      [&](const schema::KeyValueView& kv) {
        if (kv.mod_revision <= revision) out.newest_puts.digests += put_digest(kv, detail);
      },
      out.newest_puts.from));
  return out;
}

Result<std::string> check_lineage(const Catalog& catalog, const ObjectHeader& end,
                                  const Candidate& candidate) {
  std::vector<Ancestor> ancestors = ancestors_of(catalog, end);
  const bool restored =
      candidate.marker && std::ranges::any_of(ancestors, [&](const Ancestor& one) {
        return one.end->timeline_uid == candidate.marker->timeline_uid;
      });
  // An archive that holds only an empty cluster has nothing to protect.
  if (end.revision == 1 && catalog.timelines.size() == 1) return "";
  if (candidate.diverged && candidate.revision > 1 && may_have_a_rival(end, candidate))
    return "it is at other endpoints, and the archived cluster was still running when its archiver "
           "stopped";
  if (restored && is_successor(end, *candidate.marker, candidate)) return "";
  if (candidate.may_be_rebuilt && candidate.revision > 1)
    return "it was empty, and has not been restored from this archive since";
  TRUSS_TRY(for_each_put(candidate.db, [&](const schema::KeyValueView& kv) {
    for (Ancestor& ancestor : ancestors) {
      for (Comparison& comparison : ancestor.comparisons) comparison.add(kv);
      if (matches_revision_digest(*ancestor.end, candidate.key, kv)) ++ancestor.digest_matches;
    }
  }));
  const Ancestor& last = ancestors.back();
  if (!candidate.diverged && !differs_in_origin(last, candidate) && !last.contradicted() &&
      (candidate.reproduces_end || last.shares_anything(is_in_place(end, candidate))))
    return "";
  for (const Ancestor& ancestor : ancestors) {
    // A cluster with another ID, in another place, is more likely a copy than the successor.
    // Release 0.3 did not record the place.
    const bool may_succeed = candidate.cluster_id == ancestor.end->cluster_id ||
                             is_in_place(end, candidate) || end.epoch == 0;
    if (may_succeed && !differs_in_origin(ancestor, candidate) &&
        contains_state_of(ancestor, candidate))
      return "";
  }
  if (restored && differs_in_origin(last, candidate))
    return "it is a restored copy, and the original cluster was still in use after the restore";
  return why_rejected(last, candidate);
}

/// Marks `first` as the start of a timeline that automatically succeeds `end`. Retention keeps the
/// last backup of each timeline in `held`.
void succeed(ObjectHeader& first, const ObjectHeader& end, bool reproduces_end) {
  first.first_timeline = end.first_timeline != 0 ? end.first_timeline : end.id.timeline;
  first.unconfirmed = true;
  first.held = end.held;
  if (!reproduces_end) first.held += encode_proto(std::vector{end.id.timeline}, kSingleField);
}

}  // namespace truss::archive
