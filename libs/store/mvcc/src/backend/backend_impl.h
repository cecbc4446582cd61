#pragma once

#include <absl/container/inlined_vector.h>

#include <atomic>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <string>
#include <vector>

#include "backend/batch.h"
#include "backend/cold_reads.h"
#include "backend/database_copy.h"
#include "backend/scrubber.h"
#include "shared_mutex.h"
#include "truss/bolt/unused_space.h"
#include "truss/mvcc/backend.h"
#include "truss/mvcc/snapshot_transfers.h"

namespace truss::mvcc {

/// The file as one commit left it: one read transaction for all views until the next commit.
/// Thread: any, nothing in it changes.
struct FileView {
  /// Errors: kCorruption without bucket `key`.
  static Result<std::shared_ptr<const FileView>> open(std::shared_ptr<bolt::DB> db);

  std::shared_ptr<bolt::DB> db;  // outlives tx
  bolt::Tx tx;
  bolt::Bucket keys;
};

struct ReadView::Impl {
  std::shared_ptr<const FileView> file;       // null: everything asked for lies in memory
  absl::InlinedVector<BatchSlice, 3> slices;  // oldest first
  ColdReads* cold_reads = nullptr;            // null: all reads use the kernel's read-ahead

  /// The record in memory, null if it is not there.
  const StoredRecord* in_memory(Revision revision) const;
  /// Appends the records, not decoded yet: those in memory with their owners, the others where they
  /// lie in the file. Returns the bytes of the latter.
  Result<std::size_t> locate(std::span<const Revision> revisions, std::vector<KeyValue>& out) const;
  using Places = absl::InlinedVector<std::size_t, 4>;
  /// Points the records at `places` (indexes into both) into the file; returns their bytes.
  /// Errors: kCorruption if one is missing.
  Result<std::size_t> locate_in_file(std::span<const Revision> revisions, std::span<KeyValue> out,
                                     Places& places) const;
  Unexpected missing(Revision revision) const;
  /// Each returns false if the visitor stopped; `next` is the first revision not visited yet.
  Result<bool> scan_bolt(Revision& next, Revision last, const Visitor& visit);
  Result<bool> scan_memory(Revision& next, Revision last, const Visitor& visit);
};

struct Backend::Impl : std::enable_shared_from_this<Backend::Impl> {
  Impl(FileSystem& fs_, Executor& executor_, Clock& clock_, Process& process_, Logger& logger_,
       BackendOptions options_)
      : fs(fs_),
        executor(executor_),
        clock(clock_),
        process(process_),
        logger(logger_),
        options(std::move(options_)) {}

  Result<std::shared_ptr<bolt::DB>> open_db(bolt::Options bolt_options,
                                            const bolt::OpenHints& hints);
  /// Makes absent buckets and checksums; what bucket `meta` says.
  static Result<schema::Meta> make_complete(bolt::DB& db);
  Result<> load();
  Result<> remove_leftovers();

  // Guarded by `mutex`: the functions named _locked hold it exclusively.
  void wrote_locked(std::size_t bytes);
  bool can_close_locked() const { return holds == 0 && closed.size() < kMaxClosed; }
  void try_close_locked();
  void start_commit_locked();
  bool has_room_locked() const {
    return closed.size() < kMaxClosed || open->memory_bytes() < options.max_batch_bytes;
  }
  bool is_full_locked() const {
    return open->operations >= options.batch_limit ||
           open->memory_bytes() >= options.max_batch_bytes;
  }

  void timer_fired(const Batch* batch);
  void pass_gate(std::uint64_t index);
  void commit_front();
  void wait_for_space();
  void end_close();
  Result<> write_batch(const Batch& batch);
  Result<> write_batch(bolt::Tx& tx, const Batch& batch);
  /// Needs the lock, shared at least.
  Result<std::shared_ptr<const FileView>> file_view_locked();
  /// Lets go of the pages that the present file view holds back: before and after each commit.
  void drop_file_view();
  void run_update(const std::function<Result<>(bolt::Tx&)>& change,
                  const std::function<void(Result<>)>& done);
  // Thread of the following functions: backend.
  struct Method {
    bool copies = false;  ///< into a new file, and in place only if that fails
    bool erases = false;
    std::uint64_t target_bytes = UINT64_MAX;  ///< gaps are joined until the file is smaller
  };
  void defragment(std::function<void(Result<>)> done, Method method);
  void begin_copy();
  void copy_step();
  Result<> switch_to_copy();
  /// Removes the unfinished copy, and defragments in place instead.
  void abandon_copy(const Error& cause);
  void end_copy();
  void defragment_step(bool from_start);
  /// Returns whether it has begun a further pass toward the request's target.
  bool pursue_target(const bolt::Stats& now, bool has_gained);
  bool begin_packing();
  /// Returns whether the defragmentation can continue after a step has failed with `error`.
  bool retry_in_smaller_steps(const Error& error);
  void erase_step(MonoTime deadline);
  void end_defragmentation(const Result<>& outcome);
  /// Has the file go on growing smaller though nobody writes.
  void defragment_when_idle();
  void defragment_idly();
  void run_replace(const std::string& received, const bolt::KnownLeaves* leaves,
                   const Prepare& prepare);
  void adopt(std::shared_ptr<bolt::DB> fresh, DatabaseReaders fresh_readers,
             const schema::Meta& meta);
  void post(Task task) { executor.post(std::move(task)); }
  std::shared_ptr<bolt::DB> current_db() const {
    const std::lock_guard lock(db_mutex);
    return db;
  }

  Result<Snapshot> pin_committed(std::shared_ptr<void> held) const;

  static constexpr std::size_t kMaxClosed = 2;

  FileSystem& fs;
  Executor& executor;
  Clock& clock;
  Process& process;
  Logger& logger;
  const BackendOptions options;

  mutable SharedMutex mutex;
  std::shared_ptr<bolt::DB> db;  // replaced by replace()
  DatabaseReaders readers;       // of `db`
  /// `db` changes under both mutexes, so that a quota check need not wait for the batch's writer.
  mutable std::mutex db_mutex;
  std::mutex file_view_mutex;                 // taken after `mutex`
  std::shared_ptr<const FileView> file_view;  // of the last commit; null until somebody reads
  ColdReads cold_reads{clock, process};
  std::shared_ptr<Batch> open = std::make_shared<Batch>();
  std::deque<std::shared_ptr<Batch>> closed;      // oldest first, the front one is being committed
  std::atomic<std::uint64_t> unwritten_bytes{0};  // the `record_bytes` of all batches
  /// The bytes in use before the running commit, whose batch is briefly both in the file and in
  /// `unwritten_bytes`. It has the largest value between commits.
  std::atomic<std::uint64_t> in_use_before_commit{UINT64_MAX};
  int holds = 0;
  bool close_wanted = false;
  bool committing = false;
  bool shut = false;
  std::uint64_t consistent_index = 0;
  std::uint64_t term = 0;
  std::uint64_t batched_index = 0;    // of the newest closed batch
  std::uint64_t committed_index = 0;  // in bolt
  Task closing;                       // lets close() return
  std::vector<Task> room_waiters;
  WalGate* gate = nullptr;
  std::function<void(std::uint64_t)> listener;
  BackendMetrics metrics;
  const std::shared_ptr<Scrubber> scrubber =
      std::make_shared<Scrubber>(executor, clock, logger, metrics, options);

  /// What somebody asked for and goes on. Thread of it and the next: backend.
  struct Defragmentation {
    MonoTime start;
    bolt::Stats before;
    bolt::Stats before_pass;
    enum class Pass : std::uint8_t { kOrdinary, kPacking, kJoining } pass = Pass::kOrdinary;
    int passes = 1;
    int pauses = 0;
    bool erases = false;
    std::uint64_t target_bytes = UINT64_MAX;
    int joins = 0;                               ///< the passes that have joined gaps
    std::uint64_t step_pages = 0;                ///< the pages that one commit moves
    std::optional<bolt::OnlineErasure> erasure;  ///< set once the file has shrunk
    std::vector<std::function<void(Result<>)>> done;
  };
  std::optional<Defragmentation> defragmentation;
  std::shared_ptr<DatabaseCopy> copy;  ///< null unless a defragmentation writes a new file
  Result<> last_copy;                  ///< the outcome of the most recent copy
  std::vector<Task> deferred_updates;  ///< They wait for `copy`, and their callers wait for them.
  SnapshotTransfers transfers;
  bool idle_step_armed = false;
  MonoTime next_idle_step;
};

}  // namespace truss::mvcc
