#include "write/lineage.h"

#include <algorithm>
#include <deque>
#include <set>

#include "format/crypto.h"
#include "write/snapshot.h"

namespace truss::archive {
namespace {

constexpr std::size_t kBaseSamples = 32;

/// If the archived cluster ran on for longer than this after a restore, the restored one is a copy.
constexpr auto kLongestOverlap = std::chrono::hours(1);

using Sample = std::pair<std::int64_t, std::string>;

/// The result of comparing a candidate's records with one fingerprint.
struct Comparison {
  const Head* head;
  Fingerprint fingerprint;
  std::size_t matches = 0;
  bool contradicted = false;

  void add(const schema::KeyValueView& kv) {
    const Detail detail = detail_of(*head);
    // Many clusters use the same key names, so an equal key is no evidence of a shared history.
    if (fingerprint.oldest_keys.covers(kv.create_revision))
      contradicted |= !fingerprint.oldest_keys.contains(key_digest(kv, detail));
    bool matched = false;
    for (const DigestWindow* window : {&fingerprint.oldest_puts, &fingerprint.newest_puts}) {
      if (window->size() == 0 && !window->covers(kv.mod_revision)) continue;
      if (kv.mod_revision < window->from - 1 || kv.mod_revision - 1 > window->to) continue;
      const bool found = window->contains(put_digest(kv, detail));
      matched |= found;
      contradicted |= !found && window->covers(kv.mod_revision);
    }
    matches += matched ? 1 : 0;
  }
};

/// Returns a comparison for each fingerprint of the last timeline: its bases, oldest first, then
/// `end`.
std::vector<Comparison> comparisons_for(const Catalog& catalog, const Head& end) {
  std::vector<Comparison> out;
  const auto add = [&](const Head& head) {
    if (head.timeline_uid != end.timeline_uid || head.fingerprint.empty()) return;
    if (auto decoded = decode_fingerprint(head.fingerprint))
      out.push_back({&head, *std::move(decoded)});
  };
  for (const Span& span : catalog.spans) add(span.base);
  add(end);
  return out;
}

/// Returns whether `kv` alone is one of the last revisions that `end` has content digests of.
bool is_witness(const Head& end, const Key& key, schema::KeyValueView kv) {
  const auto count = static_cast<std::int64_t>(end.witnesses.size() / kShortDigestBytes);
  const std::int64_t index = kv.mod_revision - (end.revision - count) - 1;
  if (index < 0 || index >= count) return false;
  kv.mod_revision = 0;
  std::string records, buffer;
  add_record(records, Tag::kPut, canonical(kv, buffer));
  return ByteView(end.witnesses)
      .substr(static_cast<std::size_t>(index) * kShortDigestBytes)
      .starts_with(short_digest(end.key_id.empty() ? Key{} : key, records));
}

bool restored_from_end(const Catalog& catalog, const Head& end, const RestoreMarker& marker) {
  const auto matches = [&](const Head& head) {
    return head.timeline_uid == marker.timeline_uid &&
           end.steady_time - marker.steady_time <= kLongestOverlap;
  };
  return matches(end) || (!catalog.spans.empty() && matches(catalog.spans.back().end));
}

/// Returns whether the archived cluster and the candidate come from different restores.
bool differs_in_origin(const Catalog& catalog, const Head& end, const Candidate& candidate) {
  if (catalog.spans.empty()) return false;
  const Head& base = catalog.spans.back().base;
  if (base.timeline_uid != end.timeline_uid || base.epoch == 0) return false;
  return base.origin != (candidate.marker ? candidate.marker->timeline_uid : "");
}

}  // namespace

Result<Fingerprint> fingerprint_of(bolt::DB& db, std::int64_t revision, Detail detail) {
  Fingerprint out{{.from = 1}, {.from = 1}, {.from = 1, .to = revision}};
  std::set<Sample>
      keys;  // Holds one more than the window, which shows where the window is complete.
  std::deque<std::int64_t> newest;
  TRUSS_TRY(for_each_put(db, [&](const schema::KeyValueView& kv) {
    if (out.oldest_puts.size() < kBaseSamples || kv.mod_revision == out.oldest_puts.to)
      out.oldest_puts.add(kv.mod_revision, put_digest(kv, detail), kBaseSamples);
    if (keys.size() <= kBaseSamples || kv.create_revision < keys.rbegin()->first) {
      keys.emplace(kv.create_revision, key_digest(kv, detail));
      if (keys.size() > kBaseSamples + 1) keys.erase(std::prev(keys.end()));
    }
    newest.push_back(kv.mod_revision);
    if (newest.size() <= kBaseSamples) return;
    out.newest_puts.from = newest.front() + 1;
    newest.pop_front();
  }));
  for (const Sample& key : keys) out.oldest_keys.add(key.first, key.second, kBaseSamples);
  if (keys.size() < kBaseSamples) out.oldest_keys.to = revision;
  if (out.oldest_puts.size() < kBaseSamples) out.oldest_puts.to = revision;
  TRUSS_TRY(for_each_put(
      db,
      [&](const schema::KeyValueView& kv) { out.newest_puts.digests += put_digest(kv, detail); },
      out.newest_puts.from));
  return out;
}

Result<std::string> check_lineage(const Catalog& catalog, const Head& end,
                                  const Candidate& candidate) {
  if (candidate.marker && restored_from_end(catalog, end, *candidate.marker)) return "";
  // An archive that holds only an empty cluster has nothing to protect.
  if (end.revision == 1 && catalog.timelines.size() == 1) return "";
  if (!candidate.at_known_endpoints && differs_in_origin(catalog, end, candidate))
    return "it and the archived cluster come from different restores";
  std::vector<Comparison> all = comparisons_for(catalog, end);
  std::size_t witnesses = 0;
  TRUSS_TRY(for_each_put(candidate.db, [&](const schema::KeyValueView& kv) {
    for (Comparison& comparison : all) comparison.add(kv);
    if (is_witness(end, candidate.key, kv)) ++witnesses;
  }));
  if (!candidate.diverged) {
    const bool contradicted = std::ranges::any_of(all, &Comparison::contradicted);
    return contradicted ? "its keys contradict the archived history" : "";
  }

  if (all.empty() && witnesses > 0) return "";  // Release 0.3 stored no fingerprints.
  // A cluster with another ID, in another place, is more likely a copy than the successor.
  if (candidate.cluster_id != end.cluster_id && !candidate.at_known_endpoints &&
      candidate.site != end.site)
    return "it has another ID and other endpoints, and was not restored from this archive";
  for (const Comparison& comparison : all) {
    if (comparison.matches + witnesses == 0) continue;
    // A shared beginning fits a restore from an old snapshot, but also two clusters that one script
    // set up. It suffices only if the candidate has replaced the archived cluster at its endpoints.
    if (candidate.at_known_endpoints) return "";
    const bool is_base = comparison.head->id.kind == ObjectKind::kBase;
    const bool has_all =
        is_base ? comparison.matches > 0 && candidate.revision >= comparison.head->revision
                : !all.front().contradicted;
    if (has_all && !comparison.contradicted) return "";
  }
  return candidate.revision == 1 ? "it is empty" : "it does not contain any archived state";
}

}  // namespace truss::archive
