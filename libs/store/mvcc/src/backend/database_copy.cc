#include "backend/database_copy.h"

#include <utility>

#include "truss/schema/buckets.h"

/// Copies the bucket `key` in steps, between which commits may append to it. `next_key_` is where
/// the next step continues. The last step also copies all other buckets, and returns true.
namespace truss::mvcc {
namespace {

constexpr std::uint64_t kCopyStepBytes = 1 << 20;

}  // namespace

DatabaseCopy::DatabaseCopy(bolt::DB& source, std::unique_ptr<File> file, const std::string& path)
    : source_(source),
      file_(std::move(file)),
      builder_(*file_, path,
               {.page_size = static_cast<std::uint32_t>(source.page_size()),
                .sort_top_level = true,
                .copy = true}),
      pages_written_(source.stats().pages_written) {}

Result<bool> DatabaseCopy::step() {
  const ByteView name = schema::bucket_name(schema::BucketId::kKey);
  TRUSS_ASSIGN(bolt::Tx tx, source_.begin_read());
  TRUSS_ASSIGN(const auto keys, tx.bucket(name));
  if (!keys) return fail(Code::kCorruption, source_.path() + ": the bucket key is missing");
  if (next_key_.empty()) TRUSS_TRY(builder_.begin_bucket(name, keys->sequence()));
  // A step copies more than the commits have added, so the copy ends under any load.
  const std::uint64_t before = std::exchange(pages_written_, source_.stats().pages_written);
  const std::uint64_t added = (pages_written_ - before) * source_.page_size();
  TRUSS_ASSIGN(next_key_, copy_pairs(*keys, next_key_, kCopyStepBytes + 4 * added));
  if (!next_key_.empty()) return write_back().transform([] { return false; });
  TRUSS_TRY(builder_.end_bucket());
  TRUSS_TRY(copy_other_buckets(tx));
  TRUSS_ASSIGN(meta_, builder_.finish());
  return true;
}

Result<std::string> DatabaseCopy::copy_pairs(bolt::Bucket bucket, ByteView from,
                                             std::uint64_t max_bytes) {
  bolt::Cursor cursor = bucket.cursor();
  std::uint64_t count = 0;
  TRUSS_ASSIGN(auto pair, cursor.seek(from));
  for (std::uint64_t bytes = 0; pair && bytes < max_bytes; ++count) {
    if (pair->is_bucket) return fail(Code::kFailedPrecondition, "the database has nested buckets");
    TRUSS_TRY(builder_.put(pair->key, pair->value));
    bytes += pair->key.size() + pair->value.size();
    TRUSS_ASSIGN(pair, cursor.next());
  }
  std::string next(pair ? pair->key : ByteView());
  // The kernel may have reread a mapped page from the disk during the copy. A second cursor visits
  // the same records, so that their pages are verified once more.
  bolt::Cursor again = bucket.cursor();
  TRUSS_TRY(again.seek(from));
  for (; count > 0; --count) TRUSS_TRY(again.next());
  return next;
}

Result<> DatabaseCopy::copy_other_buckets(bolt::Tx& tx) {
  bolt::Cursor names = tx.cursor();
  TRUSS_ASSIGN(auto name, names.first());
  while (name) {
    TRUSS_ASSIGN(const auto bucket, tx.bucket(name->key));
    if (!bucket) return fail(Code::kCorruption, source_.path() + ": a bucket cannot be opened");
    if (name->key != schema::bucket_name(schema::BucketId::kKey)) {
      TRUSS_TRY(builder_.begin_bucket(name->key, bucket->sequence()));
      TRUSS_TRY(copy_pairs(*bucket, {}, UINT64_MAX));
      TRUSS_TRY(builder_.end_bucket());
    }
    TRUSS_ASSIGN(name, names.next());
  }
  return {};
}

/// Starts writing this step's bytes to the disk, and waits for those of the earlier steps. The
/// device thus always has work, but a sync of the WAL waits behind two steps at most.
Result<> DatabaseCopy::write_back() {
  TRUSS_ASSIGN(const std::uint64_t size, file_->size());
  const std::uint64_t before = std::exchange(submitted_bytes_, size);
  if (size == before) return {};
  TRUSS_TRY(file_->begin_write_back(before, size - before));
  return file_->await_write_back(0, before);
}

}  // namespace truss::mvcc
