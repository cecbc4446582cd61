#include "backend/backend_impl.h"
#include "truss/common/check.h"
#include "truss/common/rename_over.h"

/// How a database received from the leader takes the place of the present one.
namespace truss::mvcc {

void Backend::replace(std::string received, std::shared_ptr<const bolt::KnownLeaves> leaves,
                      Prepare prepare, Task done) {
  // No owning pointer: Impl holds this task, and the cycle would leak if it never ran.
  commit([impl = impl_.get(), received = std::move(received), leaves = std::move(leaves),
          prepare = std::move(prepare), done = std::move(done)]() mutable {
    impl->run_replace(received, leaves.get(), prepare);
    done();
  });
}

void Backend::Impl::run_replace(const std::string& received, const bolt::KnownLeaves* leaves,
                                const Prepare& prepare) {
  TRUSS_CHECK(executor.is_current());
  if (copy) abandon_copy(Error{Code::kAborted, "the leader has sent a snapshot", 0});
  if (defragmentation && defragmentation->erasure) defragmentation->erasure.emplace();
  const auto attempt = [&]() -> Result<> {
    TRUSS_TRY(rename_over(fs, received, options.path));
    TRUSS_TRY(fs.sync_dir(parent_path(options.path)));
    bolt::Options bolt_options = options.bolt;
    if (leaves != nullptr) bolt_options.map_populate = false;  // else all of it is read at once
    TRUSS_ASSIGN(auto fresh, open_db(bolt_options, {.known_leaves = leaves}));
    // `leaves` describes the file as it was received, but a commit may reuse its free pages.
    const auto as_received = FileView::open(fresh);
    TRUSS_ASSIGN(const schema::Meta meta, make_complete(*fresh));
    TRUSS_ASSIGN(const auto fresh_readers, DatabaseReaders::open(fs, *fresh));
    scrubber->watch(fresh, fresh_readers, false);
    auto records = std::make_unique<ReadView::Impl>();
    TRUSS_ASSIGN(records->file, as_received ? as_received : FileView::open(fresh));
    return prepare(ReadView(std::move(records)), meta, [&] { adopt(fresh, fresh_readers, meta); });
  };
  if (const Result<> done = attempt(); !done) {
    process.fatal("failed to switch to the database received from the leader (" + received +
                  "): " + done.error().message);
  }
}

void Backend::Impl::adopt(std::shared_ptr<bolt::DB> fresh, DatabaseReaders fresh_readers,
                          const schema::Meta& meta) {
  std::shared_ptr<const FileView> old;  // let go after the lock
  std::unique_lock lock(mutex);
  old.swap(file_view);
  TRUSS_CHECK(closed.empty() && !open->dirty(), "writes while the database is being replaced");
  {
    const std::lock_guard db_lock(db_mutex);
    db.swap(fresh);
  }
  std::swap(readers, fresh_readers);  // The old file is closed after the lock is released.
  consistent_index = batched_index = committed_index = meta.consistent_index;
  term = 0;
}

}  // namespace truss::mvcc
