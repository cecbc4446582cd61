#include "backend/long_read.h"
#include "store/store_impl.h"
#include "truss/bolt/skim.h"

/// Finds the records that a compaction removes, and computes its hashes, without reading large
/// values.
namespace truss::mvcc {
namespace {

constexpr std::size_t kScannedBytes = std::size_t{1} << 20;  // read between two pauses
// The costs of an index lookup and of a record whose value is skipped, in bytes read.
constexpr std::size_t kBytesOfLookup = 512;
constexpr std::size_t kBytesOfSkimming = 4096;

/// Adds one slice of obsolete ("doomed") records to the store's CompactionSlice. A large record
/// arrives unverified, with a `stored_checksum` in place of a value that has been read.
class CompactionScan final : public bolt::Skimmer {
 public:
  CompactionScan(Store::Impl& store, std::int64_t at)
      : store_(store), slice_(store.compaction_slice), at_(at) {}

  /// Accepts an unverified record only if the index has it or has just dropped it. Absence from the
  /// index is not enough, because a corrupt key must not make a record look obsolete.
  bool recognizes(const bolt::KeyValue& pair) override {
    const auto record = schema::decode_revision(pair.key);
    const auto kv = schema::decode_key_value(pair.value);
    return record && kv &&
           (slice_.dropped.contains(kv->key, record->revision) ||
            is_indexed(kv->key, record->revision));
  }

  /// Takes a leaf's records, and returns whether the scan continues. `affected_bytes` estimates
  /// what the commit will verify or rewrite: each leaf that loses records, and the leaf before it.
  Result<bool> leaf(std::span<const bolt::SkimmedRecord> records) override {
    const std::size_t doomed_before = slice_.doomed.size();
    std::size_t kept_bytes = 0;
    bool more = true;
    for (const bolt::SkimmedRecord& record : records) {
      const std::size_t doomed = slice_.doomed.size();
      if (more) {
        TRUSS_ASSIGN(more, take(record));
      }
      if (doomed == slice_.doomed.size()) kept_bytes += record.pair.value.size();
    }
    if (slice_.doomed.size() > doomed_before && kept_bytes > 0) {
      slice_.affected_bytes += kept_bytes + std::exchange(slice_.neighbor_bytes, 0);
    } else if (kept_bytes > 0) {
      slice_.neighbor_bytes = kept_bytes;
    }
    return more;
  }

 private:
  /// Hashes a record, and dooms it if it is obsolete. Returns false if the record belongs to a
  /// later slice, or is newer than the compaction.
  Result<bool> take(const bolt::SkimmedRecord& stored) {
    TRUSS_ASSIGN(const auto record, schema::decode_revision(stored.pair.key));
    if (record.revision.main > at_) return false;
    slice_.finished = bytes_ < kScannedBytes && !slice_.is_full();
    if (!slice_.finished) return false;
    read_.read_one();
    slice_.next = {record.revision.main, record.revision.sub + 1};
    bytes_ +=
        kBytesOfLookup + (stored.stored_checksum ? kBytesOfSkimming : stored.pair.value.size());
    TRUSS_ASSIGN(const auto kept, survivor(record, stored.pair.value));
    if (store_.options.keep_hashes) slice_.hash.add(record, stored, kept.has_value());
    if (slice_.with_slots && kept && !record.tombstone) add_record(slice_.slots, *kept, stored);
    if (kept) return true;
    slice_.doomed.push_back(record);
    if (!stored.stored_checksum) slice_.affected_bytes += stored.pair.value.size();
    return true;
  }

  /// Returns the key of a record that the compaction keeps, or nullopt if it removes the record.
  Result<std::optional<ByteView>> survivor(const schema::DecodedRevision& record,
                                           ByteView value) const {
    // The index keeps a tombstone only at revision `at_`, so other tombstones need no lookup.
    if (record.tombstone && record.revision.main != at_) return std::nullopt;
    TRUSS_ASSIGN(const auto kv, schema::decode_key_value(value));
    // Use the list of dropped puts if there is one, and otherwise look the record up in the index.
    const auto was_dropped =
        record.tombstone ? std::nullopt : slice_.dropped.has_put(record.revision);
    if (was_dropped ? *was_dropped : !is_indexed(kv.key, record.revision)) return std::nullopt;
    return kv.key;
  }

  /// Locks for each record, because reading the next page may wait for the disk.
  bool is_indexed(ByteView key, Revision revision) const {
    const std::shared_lock lock(store_.mutex);
    const KeyEntry* entry = store_.index.find(key);
    return entry != nullptr && entry->has(revision);
  }

  Store::Impl& store_;
  CompactionSlice& slice_;
  const std::int64_t at_;
  std::size_t bytes_ = 0;
  LongRead read_;
};

}  // namespace

Result<> Store::Impl::find_doomed(std::int64_t at) {
  TRUSS_ASSIGN(auto file, backend->committed());
  TRUSS_ASSIGN(const auto keys, file.tx().bucket(schema::bucket_name(schema::BucketId::kKey)));
  if (!keys) return fail(Code::kCorruption, backend->path() + ": the bucket \"key\" is missing");
  compaction_slice.finished = true;  // take() clears this if the slice fills up first.
  CompactionScan scan(*this, at);
  return bolt::skim(*keys, RevisionKey(compaction_slice.next).view(), scan);
}

}  // namespace truss::mvcc
