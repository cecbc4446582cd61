#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <set>

#include "truss/bolt/sequential_verifier.h"
#include "truss/mvcc/backend.h"

namespace truss::mvcc {

/// Verifies the database file in the background, and reports the corruption that it or any other
/// reader of the file finds. Thread: the backend executor, unless noted.
class Scrubber : public std::enable_shared_from_this<Scrubber> {
 public:
  /// All references must outlive the scrubber.
  Scrubber(Executor& executor, Clock& clock, Logger& logger, BackendMetrics& metrics,
           const BackendOptions& options)
      : executor_(executor),
        clock_(clock),
        logger_(logger),
        metrics_(metrics),
        bytes_per_second_(options.scrub_bytes_per_second),
        warms_cache_(options.warm_cache),
        budget_(options.io_budget),
        on_corruption_(options.bolt.on_corruption) {}

  /// Starts over with `db`. `unverified` means that some of its pages have not been verified yet.
  /// Thread: the backend executor, or any thread for the first call.
  void watch(const std::shared_ptr<bolt::DB>& db, DatabaseReaders readers, bool unverified);
  /// Returns whether the file is intact, corrupt or not verified yet. Thread: any.
  Verification verification() const { return verification_; }
  /// Completes a pending verification without pauses. Thread: any.
  void expedite();
  /// Withdraws the report of a page that is no longer corrupt or no longer in use.
  void dismiss(std::uint64_t page);
  /// Ends the background work. Thread: any.
  void stop() { stopped_ = true; }

  /// Starts the background work, whose findings can be repaired from now on. Thread: any.
  void set_listener(bolt::CorruptionListener listener);
  /// Logs and counts `found` and tells the listener, unless this pass has done so. Thread: any.
  void report(const bolt::Corruption& found);

 private:
  /// One verification of the whole file, in short steps.
  struct Pass {
    bolt::SequentialVerifier verifier;
    MonoTime start;
    bool is_initial = false;  ///< It verifies the pages that startup has skipped.
  };

  /// Replaces the step that is already scheduled.
  void schedule(MonoTime when);
  void step();
  IoCost verify_some(bolt::DB& db, bool warms, bool in_bulk);
  MonoTime finish_pass(bolt::DB& db, bool warmed);
  void check_meta_pages(bolt::DB& db);
  void notify(const bolt::Corruption& found);

  Executor& executor_;
  Clock& clock_;
  Logger& logger_;
  BackendMetrics& metrics_;
  const std::uint64_t bytes_per_second_;
  const bool warms_cache_;
  const std::shared_ptr<IoBudget> budget_;
  const bolt::CorruptionListener on_corruption_;

  std::weak_ptr<bolt::DB> db_;
  DatabaseReaders readers_;
  std::optional<Pass> pass_;
  std::atomic<std::uint64_t> scheduled_{0};  ///< the number of the only step that may run
  std::atomic<Verification> verification_{Verification::kIntact};
  std::atomic<bool> expedited_{false};
  std::atomic<bool> stopped_{false};

  std::mutex mutex_;
  bolt::CorruptionListener listener_;  // guarded by mutex_
  std::set<std::uint64_t> reported_;   // guarded by mutex_
};

}  // namespace truss::mvcc
