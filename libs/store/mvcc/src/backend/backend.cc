#include "truss/mvcc/backend.h"

#include <algorithm>
#include <future>

#include "backend/backend_impl.h"
#include "truss/bolt/empty_file.h"
#include "truss/common/await.h"
#include "truss/common/file_writes.h"
#include "truss/common/own_files.h"

namespace truss::mvcc {
namespace {

/// Recovery treats an empty database file as lost data, so a new file must appear complete. A
/// dangling symbolic link is left to bolt.
Result<> create_database_if_absent(FileSystem& fs, const BackendOptions& options) {
  TRUSS_ASSIGN(const auto names, fs.list(parent_path(options.path)));
  const std::string name = options.path.substr(options.path.rfind('/') + 1);
  if (options.bolt.read_only || std::ranges::find(names, name) != names.end()) return {};
  return replace_file(fs, options.path, bolt::empty_file(options.bolt.page_size),
                      {.mode = options.bolt.mode});
}

}  // namespace

Backend::Backend(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
Backend::~Backend() = default;

Result<std::unique_ptr<Backend>> Backend::open(FileSystem& fs, Executor& executor, Clock& clock,
                                               Process& process, Logger& logger,
                                               BackendOptions options) {
  auto impl = std::make_shared<Impl>(fs, executor, clock, process, logger, std::move(options));
  TRUSS_TRY(impl->remove_leftovers());
  TRUSS_TRY(create_database_if_absent(fs, impl->options));
  TRUSS_ASSIGN(impl->db, impl->open_db(impl->options.bolt, impl->options.hints));
  TRUSS_TRY(impl->load());
  return std::unique_ptr<Backend>(new Backend(std::move(impl)));
}

Result<> Backend::Impl::remove_leftovers() {
  const std::string dir = parent_path(options.path);
  TRUSS_ASSIGN(const auto names, fs.list(dir));
  for (const std::string& name : names) {
    if (!name.starts_with("db.tmp") || own_file_kind(name) != OwnFile::kTemporary) continue;
    if (fs.stat(join_path(dir, name)).value_or(FileInfo()).directory) continue;
    logger.warn("removing a file left by an interrupted defragmentation", {{"file", name}});
    TRUSS_TRY(fs.remove(join_path(dir, name)));
  }
  return {};
}

Result<DatabaseReaders> DatabaseReaders::open(FileSystem& fs, const bolt::DB& db) {
  struct alignas(kDirectAlign) Block {
    char bytes[kDirectAlign];
  };
  DatabaseReaders readers;
  TRUSS_ASSIGN(readers.cached, fs.open(db.path(), {}));
  readers.direct = readers.cached;
  if (db.page_size() % kDirectAlign != 0) return readers;
  // Some file systems accept direct I/O when a file is opened, but then fail every read.
  auto direct = fs.open(db.path(), {.direct = true});
  const auto block = std::make_unique<Block>();
  if (direct && (*direct)->pread(block->bytes, 0)) readers.direct = *std::move(direct);
  return readers;
}

Result<std::shared_ptr<bolt::DB>> Backend::Impl::open_db(bolt::Options bolt_options,
                                                         const bolt::OpenHints& hints) {
  bolt_options.clock = &clock;
  bolt_options.times = &metrics.commit_phases;
  bolt_options.page_checksums = true;
  bolt_options.reuse_memory = false;  // An idle member must return its memory.
  bolt_options.on_corruption = [weak = std::weak_ptr(scrubber)](const bolt::Corruption& found) {
    if (const auto reporter = weak.lock()) reporter->report(found);
  };
  TRUSS_ASSIGN(auto opened,
               bolt::open_with_hints(fs, options.path, bolt_options, hints,
                                     [this](std::string_view why) { process.fatal(why); }));
  return std::shared_ptr<bolt::DB>(std::move(opened));
}

namespace {

Result<bool> has_all_buckets(bolt::DB& db) {
  TRUSS_ASSIGN(auto tx, db.begin_read());
  for (const ByteView name : schema::kBucketNames) {
    TRUSS_ASSIGN(const auto bucket, tx.bucket(name));
    if (!bucket) return false;
  }
  return true;
}

/// Gives checksums to a file that another program wrote last. On a full disk, that is left to the
/// first commit that succeeds.
Result<> add_checksums(bolt::DB& db) {
  TRUSS_ASSIGN(auto tx, db.begin_write());
  const Result<> committed = tx.commit();  // It writes nothing if the file has checksums.
  return committed || committed.error().code == Code::kResourceExhausted ? Result<>() : committed;
}

}  // namespace

Result<schema::Meta> Backend::Impl::make_complete(bolt::DB& db) {
  TRUSS_ASSIGN(const bool complete, has_all_buckets(db));
  if (!complete) {
    TRUSS_ASSIGN(auto tx, db.begin_write());
    TRUSS_TRY(schema::create_buckets(tx));
    TRUSS_TRY(tx.commit());
  }
  TRUSS_TRY(add_checksums(db));
  TRUSS_ASSIGN(auto tx, db.begin_read());
  return schema::read_meta(tx);
}

Result<> Backend::Impl::load() {
  if (db->stats().damaged_meta) {
    ++metrics.corrupt_pages;
    logger.warn(
        "a meta page of the database is corrupt; using the other one, and recovering any later "
        "changes from the WAL",
        {{"path", std::string_view(options.path)}});
  }
  TRUSS_ASSIGN(const auto meta, make_complete(*db));
  consistent_index = batched_index = committed_index = meta.consistent_index;
  TRUSS_ASSIGN(readers, DatabaseReaders::open(fs, *db));
  scrubber->watch(db, readers, options.unverified || options.warm_cache);
  defragment_when_idle();
  return {};
}

void Backend::set_wal_gate(WalGate* gate) {
  std::unique_lock lock(impl_->mutex);
  impl_->gate = gate;
}

void Backend::set_commit_listener(std::function<void(std::uint64_t)> listener) {
  std::unique_lock lock(impl_->mutex);
  impl_->listener = std::move(listener);
}

void Backend::set_corruption_listener(bolt::CorruptionListener listener) {
  impl_->scrubber->set_listener(std::move(listener));
}

Verification Backend::verification() const { return impl_->scrubber->verification(); }
void Backend::expedite_verification() { impl_->scrubber->expedite(); }
void Backend::dismiss_corruption(std::uint64_t page) {
  impl_->post([scrubber = impl_->scrubber, page] { scrubber->dismiss(page); });
}
IoBudget& Backend::io_budget() const { return *impl_->options.io_budget; }

Backend::Hold::Hold(Backend& backend) : backend_(backend) {
  std::unique_lock lock(backend_.impl_->mutex);
  ++backend_.impl_->holds;
}

Backend::Hold::~Hold() {
  Impl& impl = *backend_.impl_;
  std::unique_lock lock(impl.mutex);
  if (--impl.holds > 0) return;
  if (impl.is_full_locked()) impl.close_wanted = true;
  if (impl.close_wanted) impl.try_close_locked();
}

void Backend::set_consistent_index(std::uint64_t index, std::uint64_t term) {
  std::unique_lock lock(impl_->mutex);
  TRUSS_CHECK(index >= impl_->consistent_index);
  impl_->consistent_index = index;
  impl_->term = term;
}

void Backend::put_revision(Revision revision, bool tombstone, SharedBytes record) {
  std::unique_lock lock(impl_->mutex);
  const std::size_t bytes = record.size();
  impl_->open->records.append({revision, tombstone, std::move(record)});
  impl_->open->record_bytes += bytes;
  impl_->unwritten_bytes += bytes;
  impl_->wrote_locked(bytes);
}

void Backend::put(schema::BucketId bucket, ByteView key, ByteView value) {
  TRUSS_CHECK(bucket != schema::BucketId::kKey && !key.empty());
  std::unique_lock lock(impl_->mutex);
  impl_->open->others.insert_or_assign({bucket, std::string(key)}, std::string(value));
  impl_->wrote_locked(key.size() + value.size());
}

void Backend::remove(schema::BucketId bucket, ByteView key) {
  TRUSS_CHECK(bucket != schema::BucketId::kKey);
  std::unique_lock lock(impl_->mutex);
  impl_->open->others.insert_or_assign({bucket, std::string(key)}, std::nullopt);
  impl_->wrote_locked(key.size());
}

bool Backend::has_room() const {
  std::shared_lock lock(impl_->mutex);
  return impl_->has_room_locked();
}

void Backend::when_room(Task task) {
  {
    std::unique_lock lock(impl_->mutex);
    if (!impl_->has_room_locked()) {
      impl_->room_waiters.push_back(std::move(task));
      return;
    }
  }
  task();
}

void Backend::wait_for_room() {
  if (has_room()) return;
  std::promise<void> room;
  when_room([&room] { room.set_value(); });
  await(impl_->executor, room.get_future());
}

void Backend::commit(Task done) {
  std::unique_lock lock(impl_->mutex);
  Impl& impl = *impl_;
  const bool index_moved = impl.consistent_index > impl.batched_index;
  if (impl.open->dirty() || index_moved) {
    impl.open->waiters.push_back(std::move(done));
    impl.close_wanted = true;
    impl.try_close_locked();
  } else if (!impl.closed.empty()) {
    impl.closed.back()->waiters.push_back(std::move(done));
  } else {
    impl.post([keep = impl_, done = std::move(done)]() mutable { done(); });
  }
}

bool Backend::commit_exactly(Task done) {
  {
    std::unique_lock lock(impl_->mutex);
    const bool index_moved = impl_->consistent_index > impl_->batched_index;
    const bool to_close = impl_->open->dirty() || index_moved;
    if (to_close && !impl_->can_close_locked()) return false;
  }
  // Batches leave the queue meanwhile, but none comes: the apply thread is here.
  commit(std::move(done));
  return true;
}

void Backend::force_commit() {
  TRUSS_CHECK(!impl_->executor.is_current());
  std::promise<void> committed;
  commit([&committed] { committed.set_value(); });
  await(impl_->executor, committed.get_future());
}

void Backend::update(std::function<Result<>(bolt::Tx&)> change,
                     std::function<void(Result<>)> done) {
  impl_->post([impl = impl_, change = std::move(change), done = std::move(done)] {
    impl->run_update(change, done);
  });
}

void Backend::defragment(std::function<void(Result<>)> done) {
  impl_->post([impl = impl_, done = std::move(done)] { impl->defragment(done, {}); });
}

Result<> Backend::defragment() {
  TRUSS_CHECK(!impl_->executor.is_current());
  force_commit();
  std::promise<Result<>> outcome;
  defragment([&outcome](Result<> result) { outcome.set_value(std::move(result)); });
  return await(impl_->executor, outcome.get_future());
}

std::uint64_t Backend::consistent_index() const {
  std::shared_lock lock(impl_->mutex);
  return impl_->consistent_index;
}

std::uint64_t Backend::term() const {
  std::shared_lock lock(impl_->mutex);
  return impl_->term;
}

const BackendMetrics& Backend::metrics() const { return impl_->metrics; }

std::uint64_t Backend::committed_consistent_index() const {
  std::shared_lock lock(impl_->mutex);
  return impl_->committed_index;
}

bolt::Stats Backend::stats() const { return impl_->current_db()->stats(); }
std::uint64_t Backend::size_bytes() const { return stats().size_bytes; }
std::uint64_t Backend::in_use_bytes() const { return stats().in_use_bytes; }
const std::string& Backend::path() const { return impl_->options.path; }

std::uint64_t Backend::max_batch_bytes() const { return impl_->options.max_batch_bytes; }

/// The order of the three reads ensures that no batch counts twice, which could raise a false
/// alarm.
Backend::ExpectedSize Backend::expected_size() const {
  const bolt::Stats file = stats();
  const std::uint64_t written = std::min(file.in_use_bytes, impl_->in_use_before_commit.load());
  const std::uint64_t in_use = written + impl_->unwritten_bytes;
  return {std::max(file.size_bytes, in_use), in_use};
}

void Backend::close() {
  impl_->scrubber->stop();
  std::promise<void> ended;
  {
    std::unique_lock lock(impl_->mutex);
    if (impl_->shut) return;
    impl_->shut = true;
    impl_->closing = [&ended] { ended.set_value(); };
  }
  commit([impl = impl_.get()] { impl->end_close(); });
  await(impl_->executor, ended.get_future());
}

}  // namespace truss::mvcc
