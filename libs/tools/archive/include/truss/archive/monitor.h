#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <string>

#include "truss/archive/object_header.h"

namespace truss::archive {

/// The state of a running archiver, for its metrics, health endpoint and watchdog. All ages come
/// from the monotonic clock, so a jump of the wall clock cannot hide a stall. *Thread:* any.
class Monitor {
 public:
  struct Counters {
    std::uint64_t segments = 0;
    std::uint64_t base_backups = 0;
    std::uint64_t pruned_objects = 0;
    std::uint64_t timelines = 0;
    std::uint64_t destination_changes = 0;
    std::uint64_t clock_jumps = 0;
    std::uint64_t warnings = 0;
  };

  /// `clock` is borrowed. \param every, base_backup_every  the archiver's intervals
  Monitor(const Clock& clock, Duration every, Duration base_backup_every);

  /// Records the archive's last segment (file of changes), which any archiver may have stored.
  /// \param complete_at  when the segment last covered the cluster; nullopt if that is unknown
  void on_segment(const ObjectHeader& header, std::optional<MonoTime> complete_at);
  /// Records the age of the newest base backup; nullopt if the current history has none.
  void on_base_backup(std::optional<Duration> age);
  /// Records that the archiver's thread is running, whether it is working, waiting or retrying.
  void on_activity();
  void on_warning(const std::string& message);
  void set_writer(bool writer);
  void count(std::uint64_t Counters::*counter, std::uint64_t amount = 1);

  /// Returns why the backup is not current, or "" if it is. A standby reports on the writer's work.
  std::string health_problem() const;
  /// Returns false if the archiver's thread has been blocked for longer than any request may take.
  /// The watchdog ignores other problems, because a restart would discard the progress of a slow
  /// start, and cannot end an outage of the store.
  bool is_responsive() const;
  /// Returns the metrics in the Prometheus text format.
  std::string metrics_text() const;

 private:
  std::string health_problem_locked() const;
  Duration stall_limit() const;

  const Clock& clock_;
  const Duration base_backup_every_;
  const MonoTime started_;
  mutable std::mutex mutex_;  ///< Guards the members below.
  Duration every_;            ///< The interval of the archiver that writes.
  Counters counters_;
  MonoTime active_at_;
  std::optional<MonoTime> complete_at_;
  std::optional<MonoTime> base_backup_at_;
  ObjectHeader end_;
  bool writer_ = false;
  std::string last_warning_;
};

}  // namespace truss::archive
