#include "write/base.h"

#include <algorithm>

#include "format/records.h"
#include "truss/snaptool/records.h"

namespace truss::archive {
namespace {

/// Hands bolt a file that is open already.
class OneOpenFile final : public FileSystem {
 public:
  OneOpenFile(std::unique_ptr<File> file, std::uint64_t size)
      : file_(std::move(file)), size_(size) {}
  Result<std::unique_ptr<File>> open(const std::string&, OpenOptions) override {
    if (!file_) return refused();
    return std::move(file_);
  }
  Result<FileInfo> stat(const std::string&) override { return FileInfo{.size = size_}; }
  Result<std::vector<std::string>> list(const std::string&) override { return refused(); }
  Result<> make_dir(const std::string&, std::uint32_t) override { return refused(); }
  Result<> rename(const std::string&, const std::string&) override { return refused(); }
  Result<> remove(const std::string&) override { return refused(); }
  Result<> sync_dir(const std::string&) override { return refused(); }

 private:
  static Unexpected refused() {
    return fail(Code::kUnimplemented, "the snapshot's file has no name");
  }

  std::unique_ptr<File> file_;
  std::uint64_t size_;
};

class BaseWriter {
 public:
  BaseWriter(Upload& upload, bolt::Tx& tx, const std::function<bool()>& stop)
      : upload_(upload), tx_(tx), stop_(stop) {}

  Result<std::uint64_t> write(const Head& head, const Key& key) {
    TRUSS_ASSIGN(const std::string start, encoder_.begin(head, key));
    TRUSS_TRY(send(start));
    bolt::Cursor buckets = tx_.cursor();
    TRUSS_ASSIGN(auto bucket, buckets.first());
    while (bucket) {
      TRUSS_TRY(write_bucket(bucket->key));
      TRUSS_ASSIGN(bucket, buckets.next());
    }
    TRUSS_TRY(close_block());
    TRUSS_TRY(send(encoder_.end()));
    TRUSS_TRY(upload_.commit());
    return sent_bytes_;
  }

 private:
  Result<> write_bucket(ByteView name) {
    TRUSS_ASSIGN(const auto bucket, tx_.bucket(name));
    if (!bucket) return not_of_etcd(name);
    add_record(records_, Tag::kBucket, name);
    bolt::Cursor pairs = bucket->cursor();
    std::string key_before;
    TRUSS_ASSIGN(auto pair, pairs.first());
    while (pair) {
      if (pair->is_bucket || pair->key <= key_before) return not_of_etcd(name);
      key_before = pair->key;
      TRUSS_TRY(write_pair(*pair));
      TRUSS_ASSIGN(pair, pairs.next());
    }
    return {};
  }
  Result<> write_pair(const bolt::KeyValue& pair) {
    add_record(records_, Tag::kKey, pair.key);
    add_record(records_, Tag::kValue, pair.value);
    spare_memory(pair.key.data());
    return records_.size() >= kBlockBytes ? close_block() : Result<>();
  }
  /// The kernel may map 2 MiB around each page that is touched, and an old db's lie anywhere.
  void spare_memory(const char* touched) {
    const std::uintptr_t region = reinterpret_cast<std::uintptr_t>(touched) >> 21;
    if (region != region_ && ++regions_ % 2 == 0) tx_.drop_resident();
    region_ = region;
  }
  Result<> close_block() {
    if (stop_()) return fail(Code::kCanceled, "stopped");
    TRUSS_ASSIGN(const std::string compressed, compress_block(records_));
    records_.clear();
    return send(encoder_.block(compressed));
  }
  Result<> send(ByteView bytes) {
    sent_bytes_ += bytes.size();
    return upload_.append(bytes);
  }
  static Unexpected not_of_etcd(ByteView name) {
    return fail(Code::kCorruption, "the member's db is damaged in bucket " + truss::quoted(name));
  }

  Upload& upload_;
  bolt::Tx& tx_;
  const std::function<bool()>& stop_;
  ObjectEncoder encoder_;
  std::string records_;
  std::uint64_t sent_bytes_ = 0;
  std::uintptr_t region_ = 0;
  std::uint64_t regions_ = 0;
};

}  // namespace

Result<> SnapshotCopy::append(ByteView bytes) {
  unwritten_ += bytes;
  if (unwritten_.size() <= snap::kImageHashBytes) return {};
  const ByteView image(unwritten_.data(), unwritten_.size() - snap::kImageHashBytes);
  hasher_.update(image);
  TRUSS_TRY(file_->pwrite(image, size_));
  size_ += image.size();
  unwritten_.erase(0, image.size());
  return {};
}

Result<> SnapshotCopy::finish(Head& head) {
  const snap::ImageHash hash = hasher_.finish();
  if (ByteView(hash.data(), hash.size()) != unwritten_)
    return fail(Code::kCorruption, "the member's snapshot has a wrong SHA-256");
  opener_ = std::make_unique<OneOpenFile>(std::move(file_), size_);
  TRUSS_ASSIGN(db_, bolt::DB::open(*opener_, "snapshot", {.read_only = true, .low_memory = true}));
  TRUSS_ASSIGN(bolt::Tx tx, db_->begin_read());
  TRUSS_ASSIGN(const snaptool::Revisions revisions, snaptool::read_revisions(tx));
  head.revision = revisions.current;
  head.compact_revision = std::max<std::int64_t>(revisions.compact, 0);
  head.db_bytes = size_;
  return {};
}

Result<std::uint64_t> store_base(Store& store, bolt::DB& db, const Head& head, const Key& key,
                                 const std::function<bool()>& stop) {
  TRUSS_ASSIGN(bolt::Tx tx, db.begin_read());
  TRUSS_ASSIGN(const auto upload, store.create(head.id.name()));
  return BaseWriter(*upload, tx, stop).write(head, key);
}

}  // namespace truss::archive
