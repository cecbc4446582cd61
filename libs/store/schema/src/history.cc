#include "truss/schema/history.h"

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <array>
#include <set>

#include "bucket_scan.h"
#include "truss/schema/fingerprint.h"
#include "truss/schema/key_value.h"
#include "truss/schema/meta.h"
#include "truss/schema/revision.h"

namespace truss::schema {
namespace {

/// Receives the records in revision order, and finds the keys that skip a version.
class VersionCheck {
 public:
  void prefetch(const Fingerprint& key) const { keys_[key.high % keys_.size()].prefetch(key); }

  /// Checks that a put's version follows the key's previous version. The first record left by a
  /// compaction, which is `compacted`, may have any version.
  void add(const KeyValueView& kv, const Fingerprint& key, bool tombstone, bool compacted) {
    const auto [it, fresh] = keys_[key.high % keys_.size()].try_emplace(key);
    Newest& newest = it->second;
    const bool follows =
        tombstone || kv.version == 1 || (fresh && compacted) ||
        (newest.create_revision == kv.create_revision && newest.version + 1 == kv.version);
    newest = tombstone ? Newest() : Newest{kv.create_revision, kv.version};
    if (follows || !with_gap_.insert(key).second) return;
    first_names_.emplace(kv.key);
    if (first_names_.size() > MissingHistory::kMaxKeys)
      first_names_.erase(std::prev(first_names_.end()));
  }

  void report(MissingHistory& out) const {
    out.keys.assign(first_names_.begin(), first_names_.end());
    out.key_count = with_gap_.size();
  }

 private:
  /// The newest record seen so far for a key.
  struct Newest {
    std::int64_t create_revision = 0;
    std::int64_t version = 0;
  };

  /// A hash table briefly needs half as much memory again when it grows, so there are many.
  std::array<absl::flat_hash_map<Fingerprint, Newest, FingerprintHash>, 64> keys_;
  absl::flat_hash_set<Fingerprint, FingerprintHash> with_gap_;
  std::set<std::string> first_names_;  ///< of the keys `with_gap_`
};

/// Returns the history before the first record, in which `last` is the compacted revision.
Result<MissingHistory> compacted_history(bolt::Tx& tx) {
  TRUSS_ASSIGN(const Meta meta, read_meta(tx));
  MissingHistory out;
  out.last = std::max<std::int64_t>(meta.compacted().value_or(0), 1);
  return out;
}

/// Advances `history` to the revision of the next record, and notes the revisions that it skips.
void advance(MissingHistory& history, std::int64_t revision) {
  if (revision - 1 > history.last) history.revisions.push_back({history.last + 1, revision - 1});
  history.last = std::max(history.last, revision);
}

}  // namespace

Result<MissingHistory> missing_history(bolt::Tx& tx) {
  TRUSS_ASSIGN(MissingHistory out, compacted_history(tx));
  const std::int64_t compacted = out.last;
  VersionCheck versions;
  const auto prefetch = [&](const Fingerprint& key) { versions.prefetch(key); };
  TRUSS_TRY(scan_records(tx, prefetch, [&](const ScannedRecord& record) -> Result<> {
    TRUSS_ASSIGN(const DecodedRevision at, decode_revision(record.key));
    if (!record.kv) return Unexpected(record.kv.error());
    advance(out, at.revision.main);
    // The record of a revision bump is empty.
    if (!record.value.empty())
      versions.add(*record.kv, record.name, at.tombstone, record.kv->mod_revision <= compacted);
    return {};
  }));
  versions.report(out);
  return out;
}

Result<std::vector<RevisionRange>> missing_revisions(bolt::Tx& tx) {
  TRUSS_ASSIGN(MissingHistory out, compacted_history(tx));
  TRUSS_TRY(scan_bucket(tx, BucketId::kKey, [&](ByteView key, ByteView value) -> Result<> {
    TRUSS_ASSIGN(const DecodedRevision at, decode_revision(key));
    if (const auto kv = decode_key_value(value); !kv) return Unexpected(kv.error());
    advance(out, at.revision.main);
    return {};
  }));
  return std::move(out.revisions);
}

Result<> mark_missing_compacted(bolt::Tx& tx, const MissingHistory& missing) {
  if (missing.revisions.empty()) return {};
  const RevisionKey last({missing.revisions.back().last, 0});
  TRUSS_ASSIGN(bolt::Bucket meta, tx.create_bucket_if_absent(bucket_name(BucketId::kMeta)));
  TRUSS_TRY(meta.put(kScheduledCompactKey, last.view()));
  return meta.put(kFinishedCompactKey, last.view());
}

Result<std::int64_t> current_revision(bolt::Tx& tx) {
  TRUSS_ASSIGN(const Meta meta, read_meta(tx));
  const std::int64_t compacted = std::max<std::int64_t>(1, meta.compacted().value_or(0));
  TRUSS_ASSIGN(const auto keys, tx.bucket(bucket_name(BucketId::kKey)));
  if (!keys) return compacted;
  TRUSS_ASSIGN(const auto last, keys->cursor().last());
  if (!last) return compacted;
  TRUSS_ASSIGN(const DecodedRevision newest, decode_revision(last->key));
  return std::max(compacted, newest.revision.main);
}

Result<std::int64_t> bump_revision(bolt::Tx& tx, std::int64_t from, std::uint64_t bump) {
  if (bump > static_cast<std::uint64_t>(INT64_MAX - from)) {
    return fail(Code::kInvalidArgument, "--bump-revision " + std::to_string(bump) +
                                            " is too large: the revision would overflow");
  }
  const std::int64_t revision = from + static_cast<std::int64_t>(bump);
  const RevisionKey key({revision, 0});
  TRUSS_ASSIGN(bolt::Bucket keys, tx.create_bucket_if_absent(bucket_name(BucketId::kKey)));
  TRUSS_TRY(keys.put(key.view(), {}));
  TRUSS_ASSIGN(bolt::Bucket meta, tx.create_bucket_if_absent(bucket_name(BucketId::kMeta)));
  TRUSS_TRY(meta.put(kScheduledCompactKey, key.view()));
  return revision;
}

}  // namespace truss::schema
