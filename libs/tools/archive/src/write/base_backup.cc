#include "write/base_backup.h"

#include <algorithm>

#include "format/records.h"
#include "truss/schema/buckets.h"
#include "truss/schema/revision.h"
#include "write/snapshot.h"

namespace truss::archive {
namespace {

/// Encodes a database as a base backup, without the revisions after the header's revision.
class BaseBackupWriter {
 public:
  BaseBackupWriter(Upload& upload, bolt::Tx& tx, const std::function<bool()>& stop)
      : upload_(upload), tx_(tx), stop_(stop), limit_(tx) {}

  Result<std::uint64_t> write(const ObjectHeader& header, const Key& key) {
    TRUSS_ASSIGN(const std::string start, encoder_.begin(header, key));
    TRUSS_TRY(send(start));
    bolt::Cursor buckets = tx_.cursor();
    TRUSS_ASSIGN(auto bucket, buckets.first());
    while (bucket) {
      TRUSS_TRY(write_bucket(bucket->key, header.revision));
      TRUSS_ASSIGN(bucket, buckets.next());
    }
    TRUSS_TRY(close_block());
    TRUSS_TRY(send(encoder_.end()));

    return sent_bytes_;
  }

 private:
  Result<> write_bucket(ByteView name, std::int64_t revision) {
    TRUSS_ASSIGN(const auto bucket, tx_.bucket(name));
    if (!bucket) return corrupt_bucket(name);
    add_record(records_, Tag::kBucket, name);
    bolt::Cursor pairs = bucket->cursor();
    const bool holds_changes = name == schema::bucket_name(schema::BucketId::kKey);
    const schema::RevisionKey first_omitted({revision + 1, 0});
    std::string key_before;
    TRUSS_ASSIGN(auto pair, pairs.first());
    while (pair) {
      if (pair->is_bucket || pair->key <= key_before) return corrupt_bucket(name);
      key_before = pair->key;
      if (!holds_changes || pair->key < first_omitted.view()) TRUSS_TRY(write_pair(*pair));
      TRUSS_ASSIGN(pair, pairs.next());
    }
    return {};
  }
  Result<> write_pair(const bolt::KeyValue& pair) {
    add_record(records_, Tag::kKey, pair.key);
    add_record(records_, Tag::kValue, pair.value);
    limit_.touched(pair.key.data());
    return records_.size() >= kBlockBytes ? close_block() : Result<>();
  }
  Result<> close_block() {
    if (stop_()) return fail(Code::kCanceled, "the upload was canceled");
    TRUSS_ASSIGN(const ByteView compressed, compressor_.compress(records_));
    records_.clear();
    return send(encoder_.block(compressed));
  }
  Result<> send(ByteView bytes) {
    sent_bytes_ += bytes.size();
    return upload_.append(bytes);
  }
  static Unexpected corrupt_bucket(ByteView name) {
    return fail(Code::kCorruption,
                "the member's database is corrupt in bucket " + truss::quoted(name));
  }

  Upload& upload_;
  bolt::Tx& tx_;
  const std::function<bool()>& stop_;
  ResidentLimit limit_;
  BlockCompressor compressor_;
  ObjectEncoder encoder_;
  std::string records_;
  std::uint64_t sent_bytes_ = 0;
};

}  // namespace

Result<std::uint64_t> store_base_backup(Store& store, bolt::DB& db, const ObjectHeader& header,
                                        const Key& key, const std::function<bool()>& stop,
                                        const std::function<Result<>()>& before_commit) {
  TRUSS_ASSIGN(bolt::Tx tx, db.begin_read());
  TRUSS_ASSIGN(const auto upload, store.create(header.id.name()));
  upload->expect_size(tx.size_bytes());
  TRUSS_ASSIGN(const std::uint64_t size, BaseBackupWriter(*upload, tx, stop).write(header, key));
  if (before_commit) TRUSS_TRY(before_commit());
  TRUSS_TRY(upload->commit());
  return size;
}

}  // namespace truss::archive
