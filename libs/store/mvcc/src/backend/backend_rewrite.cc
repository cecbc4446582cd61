#include "backend/backend_impl.h"
#include "truss/bolt/walk.h"
#include "truss/common/check.h"
#include "truss/common/own_files.h"
#include "truss/common/rename_over.h"

/// Defragmentation into a new file. DatabaseCopy fills the file in steps between commits, and
/// switch_to_copy() renames it over the database. Updates other than batch commits are deferred
/// until the copy ends. After a failure, abandon_copy() falls back to defragmenting in place.
namespace truss::mvcc {
namespace {

/// Truss and etcd both remove a leftover file of this name when they start.
std::string copy_path(const BackendOptions& options) {
  return join_path(parent_path(options.path), "db.tmp.0");
}

/// Opens the copy before the rename, while a failure is still harmless. This trial needs as much
/// address space and at least as many descriptors as the open after the rename, which must succeed.
Result<DatabaseReaders> open_copy(FileSystem& fs, const BackendOptions& options) {
  bolt::Options trial;
  trial.read_only = true;
  trial.map_populate = false;
  trial.initial_mmap_size = options.bolt.initial_mmap_size;
  TRUSS_ASSIGN(const auto db, bolt::DB::open(fs, copy_path(options), trial));
  return DatabaseReaders::open(fs, *db);
}

}  // namespace

void Backend::rewrite(std::function<void(Result<>)> done) {
  impl_->post([impl = impl_, done = std::move(done)] {
    impl->defragment(done, {.copies = true, .erases = true});
  });
}

void Backend::rewrite_in_place(std::function<void(Result<>)> done) {
  impl_->post([impl = impl_, done = std::move(done)] { impl->defragment(done, {.erases = true}); });
}

void Backend::Impl::begin_copy() {
  auto file = create_anew(fs, copy_path(options));
  if (!file) return abandon_copy(file.error());
  copy = std::make_shared<DatabaseCopy>(*db, *std::move(file), copy_path(options));
  copy_step();
}

void Backend::Impl::copy_step() {
  TRUSS_CHECK(executor.is_current());
  const Result<bool> complete = copy->step();
  if (complete && !*complete) {
    return post([impl = shared_from_this(), running = std::weak_ptr(copy)] {
      if (!running.expired()) impl->copy_step();
    });
  }
  const Result<> switched = complete.and_then([this](bool) { return switch_to_copy(); });
  if (!switched) return abandon_copy(switched.error());
  last_copy = {};
  end_copy();
  end_defragmentation({});
}

/// Both files hold the same records, so the key index and the batches in memory stay valid. After
/// an error, the old file is still in use.
Result<> Backend::Impl::switch_to_copy() {
  TRUSS_ASSIGN(auto fresh_readers, open_copy(fs, options));
  const bolt::Meta meta = copy->meta();
  copy.reset();
  // The copy has no free pages, so opening it need not walk the tree.
  bolt::PageSet used(meta.high_water);
  (void)used.insert({bolt::kFirstDataPage, meta.high_water - bolt::kFirstDataPage});
  const bolt::OpenHints hints{.reachable = &used, .reachable_txid = meta.txid};
  Result<> renamed = rename_over(fs, copy_path(options), options.path);
  if (!renamed && renamed.error().code != Code::kAborted) return renamed;
  auto opened =
      renamed.and_then([&] { return fs.sync_dir(parent_path(options.path)); }).and_then([&] {
        return open_db(options.bolt, hints);
      });
  if (!opened)
    process.fatal("failed to switch to the defragmented database: " + opened.error().message);
  std::shared_ptr<bolt::DB> fresh = *std::move(opened);
  scrubber->watch(fresh, fresh_readers, /*unverified=*/false);
  std::shared_ptr<const FileView> old;  // The old file is closed after the locks are released.
  const std::unique_lock lock(mutex);
  const std::lock_guard db_lock(db_mutex);
  old.swap(file_view);
  db.swap(fresh);
  std::swap(readers, fresh_readers);
  return {};
}

void Backend::Impl::abandon_copy(const Error& cause) {
  logger.warn("failed to write a new database file; defragmenting in place",
              {{"error", cause.message}});
  last_copy = Unexpected(cause);
  (void)fs.remove(copy_path(options));
  end_copy();
  post([impl = shared_from_this()] { impl->defragment_step(true); });
}

void Backend::Impl::end_copy() {
  copy.reset();
  for (Task& update : std::exchange(deferred_updates, {})) update();
}

}  // namespace truss::mvcc
