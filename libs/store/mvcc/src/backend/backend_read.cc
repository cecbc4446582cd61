#include "backend/backend_impl.h"
#include "truss/bolt/leaves.h"
#include "truss/common/crc32c.h"

namespace truss::mvcc {

Result<ReadView> Backend::view() { return view(Revision{}); }

Result<ReadView> Backend::view(Revision oldest) {
  auto view = std::make_unique<ReadView::Impl>();
  // One lock for both: a batch leaves memory only after it is in bolt, so nothing falls between.
  std::shared_lock lock(impl_->mutex);
  for (const auto& batch : impl_->closed)
    if (batch->records.size() > 0) view->slices.push_back({batch, batch->records.size()});
  if (const std::size_t size = impl_->open->records.size(); size > 0)
    view->slices.push_back({impl_->open, size});
  if (!view->slices.empty() && view->slices.front().batch->records[0].revision <= oldest)
    return ReadView(std::move(view));
  TRUSS_ASSIGN(view->file, impl_->file_view_locked());
  view->cold_reads = &impl_->cold_reads;
  return ReadView(std::move(view));
}

Result<std::shared_ptr<const FileView>> FileView::open(std::shared_ptr<bolt::DB> db) {
  TRUSS_ASSIGN(auto tx, db->begin_read());
  TRUSS_ASSIGN(const auto keys, tx.bucket(schema::bucket_name(schema::BucketId::kKey)));
  if (!keys) return fail(Code::kCorruption, db->path() + ": the bucket \"key\" is missing");
  return std::shared_ptr<const FileView>(new FileView{std::move(db), std::move(tx), *keys});
}

Result<std::shared_ptr<const FileView>> Backend::Impl::file_view_locked() {
  const std::lock_guard lock(file_view_mutex);
  if (file_view == nullptr) {
    TRUSS_ASSIGN(file_view, FileView::open(db));
  }
  return file_view;
}

void Backend::Impl::drop_file_view() {
  std::shared_ptr<const FileView> old;  // let go after the lock
  const std::lock_guard lock(file_view_mutex);
  old.swap(file_view);
}

namespace {

/// What the batches say of a key: null if nothing.
const std::optional<std::string>* newest(const Backend::Impl& impl, const Batch::OtherKey& key) {
  if (const auto it = impl.open->others.find(key); it != impl.open->others.end())
    return &it->second;
  for (auto batch = impl.closed.rbegin(); batch != impl.closed.rend(); ++batch)
    if (const auto it = (*batch)->others.find(key); it != (*batch)->others.end())
      return &it->second;
  return nullptr;
}

using Overlay = std::map<std::string, std::optional<std::string>>;

void add_overlay(Overlay& out, const Batch& batch, schema::BucketId bucket) {
  auto it = batch.others.lower_bound({bucket, std::string()});
  for (; it != batch.others.end() && it->first.first == bucket; ++it)
    out.insert_or_assign(it->first.second, it->second);
}

}  // namespace

Result<std::optional<std::string>> Backend::get(schema::BucketId bucket, ByteView key) {
  TRUSS_CHECK(bucket != schema::BucketId::kKey);
  std::shared_lock lock(impl_->mutex);
  if (const auto* known = newest(*impl_, {bucket, std::string(key)})) return *known;
  const auto db = impl_->db;
  TRUSS_ASSIGN(auto tx, db->begin_read());
  lock.unlock();
  TRUSS_ASSIGN(const auto found, tx.bucket(schema::bucket_name(bucket)));
  if (!found) return std::nullopt;
  TRUSS_ASSIGN(const auto value, found->get(key));
  if (!value) return std::nullopt;
  return std::string(*value);
}

Result<> Backend::for_each(schema::BucketId bucket,
                           const std::function<Result<>(ByteView, ByteView)>& visit) {
  TRUSS_CHECK(bucket != schema::BucketId::kKey);
  Overlay overlay;
  std::shared_lock lock(impl_->mutex);
  for (const auto& batch : impl_->closed) add_overlay(overlay, *batch, bucket);
  add_overlay(overlay, *impl_->open, bucket);
  const auto db = impl_->db;
  TRUSS_ASSIGN(auto tx, db->begin_read());
  lock.unlock();
  TRUSS_ASSIGN(const auto found, tx.bucket(schema::bucket_name(bucket)));
  if (found) {
    auto cursor = found->cursor();
    TRUSS_ASSIGN(auto pair, cursor.first());
    while (pair) {
      overlay.try_emplace(std::string(pair->key), std::string(pair->value));
      TRUSS_ASSIGN(pair, cursor.next());
    }
  }
  for (const auto& [key, value] : overlay)
    if (value) TRUSS_TRY(visit(key, *value));
  return {};
}

namespace {

/// Measures how long a snapshot is held, and keeps the place where that is counted.
struct HeldSnapshot {
  explicit HeldSnapshot(std::shared_ptr<Backend::Impl> owner)
      : impl(std::move(owner)), time(impl->clock, impl->metrics.snapshots) {}
  std::shared_ptr<Backend::Impl> impl;
  ScopedTime time;
};

}  // namespace

Result<Backend::Snapshot> Backend::Impl::pin_committed(std::shared_ptr<void> held) const {
  std::shared_lock lock(mutex);
  auto pinned_db = db;
  auto pinned_readers = readers;
  lock.unlock();
  TRUSS_ASSIGN(auto tx, pinned_db->begin_read());
  return Snapshot(std::move(pinned_db), std::move(pinned_readers), std::move(tx), std::move(held));
}

Result<Backend::Snapshot> Backend::committed() { return impl_->pin_committed(nullptr); }

Result<Backend::Snapshot> Backend::snapshot() {
  return impl_->pin_committed(std::make_shared<HeldSnapshot>(impl_));
}

namespace {

bool left_out(cluster::CompatLevel level, ByteView bucket, ByteView key) {
  if (bucket != schema::bucket_name(schema::BucketId::kMeta)) return false;
  if (key == schema::kConsistentIndexKey) return true;
  if (key == schema::kTermKey) return level != cluster::CompatLevel::k34;
  return key == schema::kStorageVersionKey && level >= cluster::CompatLevel::k36;
}

/// Hashes buckets, whose transaction must stay open. The keys and values of a leaf are adjacent in
/// the file, and one long CRC is much faster than many short ones.
class BucketHash final : public bolt::LeafReader {
 public:
  explicit BucketHash(cluster::CompatLevel level) : level_(level) {}

  Result<> add_bucket(ByteView name, const bolt::Bucket& bucket) {
    add(name_ = name);
    const std::array<bolt::LeafReader*, 1> readers{this};
    return bolt::read_leaves(bucket, readers);
  }
  std::uint32_t value() const { return crc32c(run_, crc_); }

  Result<bool> known(std::uint64_t /*id*/) override { return false; }
  Result<> pair(const bolt::KeyValue& pair) override {
    if (left_out(level_, name_, pair.key)) return {};
    add(pair.key);
    if (!pair.is_bucket) add(pair.value);
    return {};
  }

 private:
  void add(ByteView bytes) {
    if (bytes.data() == run_.data() + run_.size()) {
      run_ = {run_.data(), run_.size() + bytes.size()};
    } else {
      crc_ = crc32c(std::exchange(run_, bytes), crc_);
    }
  }

  const cluster::CompatLevel level_;
  ByteView name_;
  std::uint32_t crc_ = 0;
  ByteView run_;  ///< follows the bytes in `crc_`
};

}  // namespace

Result<std::uint32_t> Backend::hash(cluster::CompatLevel level) {
  const ScopedTime timed(impl_->clock, impl_->metrics.hashes);
  TRUSS_ASSIGN(auto view, committed());
  BucketHash crc(level);
  auto buckets = view.tx().cursor();
  TRUSS_ASSIGN(auto top, buckets.first());
  while (top) {
    TRUSS_ASSIGN(const auto bucket, view.tx().bucket(top->key));
    if (!bucket)
      return fail(Code::kCorruption, "top-level key is not a bucket: " + truss::quoted(top->key));
    TRUSS_TRY(crc.add_bucket(top->key, *bucket));
    TRUSS_ASSIGN(top, buckets.next());
  }
  return crc.value();
}

}  // namespace truss::mvcc
