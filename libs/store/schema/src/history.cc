#include "truss/schema/history.h"

#include <algorithm>
#include <map>

#include "bucket_scan.h"
#include "truss/schema/key_value.h"
#include "truss/schema/meta.h"
#include "truss/schema/revision.h"

namespace truss::schema {
namespace {

/// The newest record seen so far for a key.
struct Newest {
  std::int64_t create_revision = 0;
  std::int64_t version = 0;
  bool has_gap = false;
};

/// Receives the records in revision order, and finds skipped revisions and skipped versions of
/// keys.
class HistoryCheck {
 public:
  explicit HistoryCheck(std::int64_t compacted) : next_(std::max<std::int64_t>(compacted, 1) + 1) {}

  Result<> add(ByteView key, ByteView value) {
    TRUSS_ASSIGN(const DecodedRevision at, decode_revision(key));
    TRUSS_ASSIGN(const KeyValueView kv, decode_key_value(value));
    if (at.revision.main > next_) out_.revisions.push_back({next_, at.revision.main - 1});
    next_ = std::max(next_, at.revision.main + 1);
    if (!value.empty()) note(kv, at.tombstone);  // The record of a revision bump is empty.
    return {};
  }

  MissingHistory finish() {
    for (const auto& [key, newest] : keys_) {
      if (!newest.has_gap) continue;
      ++out_.key_count;
      if (out_.keys.size() < MissingHistory::kMaxKeys) out_.keys.push_back(key);
    }
    out_.last = next_ - 1;
    return std::move(out_);
  }

 private:
  /// Checks that a put's version follows the key's previous version. The first record left by a
  /// compaction may have any version.
  void note(const KeyValueView& kv, bool tombstone) {
    const auto [it, fresh] = keys_.try_emplace(std::string(kv.key));
    Newest& newest = it->second;
    const bool follows =
        tombstone || kv.version == 1 || (fresh && kv.mod_revision < base_) ||
        (newest.create_revision == kv.create_revision && newest.version + 1 == kv.version);
    newest.has_gap |= !follows;
    newest.create_revision = tombstone ? 0 : kv.create_revision;
    newest.version = tombstone ? 0 : kv.version;
  }

  std::int64_t next_;  ///< the lowest revision not yet seen
  /// The first revision after the last compaction. Before it, each key has at most one record.
  const std::int64_t base_ = next_;
  std::map<std::string, Newest> keys_;
  MissingHistory out_;
};

}  // namespace

Result<MissingHistory> missing_history(bolt::Tx& tx) {
  TRUSS_ASSIGN(const Meta meta, read_meta(tx));
  HistoryCheck check(meta.compacted().value_or(0));
  TRUSS_TRY(scan_bucket(tx, BucketId::kKey,
                        [&](ByteView key, ByteView value) { return check.add(key, value); }));
  return check.finish();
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
