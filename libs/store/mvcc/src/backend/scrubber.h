#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <set>

#include "truss/bolt/verify.h"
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
        on_corruption_(options.bolt.on_corruption) {}

  /// Starts over with `db`, whose pages are read from `disk`. Thread: the backend executor, or any
  /// thread for the first call.
  void watch(const std::shared_ptr<bolt::DB>& db, std::shared_ptr<File> disk);
  /// Verifies `db` once at full speed, which loads it into the page cache through `cached`. The
  /// pass waits for set_listener(), so that the pages that it finds get repaired. Thread: any.
  void warm(std::weak_ptr<bolt::DB> db, std::weak_ptr<File> cached);
  /// Ends the background work. Thread: any.
  void stop() { stopped_ = true; }

  /// Thread: any.
  void set_listener(bolt::CorruptionListener listener);
  /// Logs and counts `found` and tells the listener, unless this pass has done so. Thread: any.
  void report(const bolt::Corruption& found);

 private:
  struct WarmUp {
    std::weak_ptr<bolt::DB> db;
    std::weak_ptr<File> file;
    bolt::VerifyPosition position{};
  };

  void schedule(Duration after, WarmUp warm_up);
  void step(WarmUp warm_up);
  void schedule(Duration after);
  void step();
  Duration finish_pass(bolt::DB& db);
  void check_meta_pages(bolt::DB& db);
  void notify(const bolt::Corruption& found);

  Executor& executor_;
  Clock& clock_;
  Logger& logger_;
  BackendMetrics& metrics_;
  const std::uint64_t bytes_per_second_;
  const bolt::CorruptionListener on_corruption_;

  std::weak_ptr<bolt::DB> db_;
  std::shared_ptr<File> disk_;  ///< the same file, opened to bypass the page cache
  bolt::VerifyPosition position_;
  std::uint64_t pass_bytes_ = 0;
  bool started_ = false;
  std::atomic<bool> stopped_{false};

  std::mutex mutex_;
  bolt::CorruptionListener listener_;      // guarded by mutex_
  std::set<std::uint64_t> reported_;       // guarded by mutex_
  std::optional<WarmUp> pending_warm_up_;  // guarded by mutex_
};

}  // namespace truss::mvcc
