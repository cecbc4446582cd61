#include "truss/archive/monitor.h"

#include "truss/common/metrics_text.h"
#include "write/schedule.h"

namespace truss::archive {
namespace {

constexpr Duration kLongestBlocked = std::chrono::minutes(10);

std::string age_of(Duration age) { return age_text(std::chrono::floor<Time::duration>(age)); }
double in_seconds(std::chrono::duration<double> time) { return time.count(); }

}  // namespace

Monitor::Monitor(const Clock& clock, Duration every, Duration base_backup_every)
    : clock_(clock),
      base_backup_every_(base_backup_every),
      started_(clock.now()),
      every_(every),
      active_at_(started_) {}

void Monitor::on_segment(const ObjectHeader& header, std::optional<MonoTime> complete_at) {
  const std::lock_guard lock(mutex_);
  end_ = header;
  if (header.interval_ms != 0) every_ = writer_interval(header);
  if (header.alert.empty() && complete_at) complete_at_ = complete_at;
}

void Monitor::on_base_backup(std::optional<Duration> age) {
  const std::lock_guard lock(mutex_);
  base_backup_at_ = age ? std::optional(clock_.now() - *age) : std::nullopt;
}

void Monitor::on_activity() {
  const std::lock_guard lock(mutex_);
  active_at_ = clock_.now();
}

void Monitor::on_warning(const std::string& message) {
  const std::lock_guard lock(mutex_);
  ++counters_.warnings;
  last_warning_ = message;
}

void Monitor::set_writer(bool writer) {
  const std::lock_guard lock(mutex_);
  writer_ = writer;
}

void Monitor::count(std::uint64_t Counters::*counter, std::uint64_t amount) {
  const std::lock_guard lock(mutex_);
  counters_.*counter += amount;
}

Duration Monitor::stall_limit() const { return silence_timeout(every_); }

std::string Monitor::health_problem_locked() const {
  const MonoTime now = clock_.now();
  if (!end_.alert.empty()) return "the archiver cannot continue the archive";
  if (!complete_at_) return "nothing has been archived since this process started";
  if (now - *complete_at_ > stall_limit())
    return "the archive's last update is " + age_of(now - *complete_at_) + " old";
  if (!writer_) return "";
  if (!base_backup_at_) return "the current timeline has no base backup yet";
  if (now - *base_backup_at_ > 2 * base_backup_every_ + std::chrono::minutes(1))
    return "the newest base backup is " + age_of(now - *base_backup_at_) + " old";
  return "";
}

std::string Monitor::health_problem() const {
  const std::lock_guard lock(mutex_);
  const std::string problem = health_problem_locked();
  return problem.empty() || last_warning_.empty() ? problem
                                                  : problem + "; last warning: " + last_warning_;
}

bool Monitor::is_responsive() const {
  const std::lock_guard lock(mutex_);
  return clock_.now() - active_at_ <= kLongestBlocked;
}

std::string Monitor::metrics_text() const {
  const std::lock_guard lock(mutex_);
  std::string text;
  const auto add = [&](const std::string& suffix, const std::string& help, auto value) {
    const char* const type = suffix.ends_with("_total") ? "counter" : "gauge";
    text += MetricsText::single("truss_archiver_" + suffix, help, type, std::to_string(value));
  };
  const MonoTime now = clock_.now();
  add("healthy", "1 if /health reports that the backup is current.",
      health_problem_locked().empty() ? 1 : 0);
  add("is_writer", "1 if this archiver writes the archive, 0 if it stands by.", writer_ ? 1 : 0);
  add("lag_seconds",
      "Time since the archive last covered the cluster, or since this process started.",
      in_seconds(now - complete_at_.value_or(started_)));
  add("revision", "The last revision in the archive.", end_.revision);
  add("timeline", "The number of the archive's current timeline.", end_.id.timeline);
  if (writer_ && base_backup_at_)
    add("base_age_seconds", "The age of the newest base backup.",
        in_seconds(now - *base_backup_at_));
  add("store_unfenced",
      "1 if the store ignores conditional writes, so that only one archiver may run.",
      end_.unfenced ? 1 : 0);
  add("segments_total", "Segments that this archiver has stored.", counters_.segments);
  add("bases_total", "Base backups that this archiver has stored.", counters_.base_backups);
  add("pruned_objects_total", "Expired objects that this archiver has deleted.",
      counters_.pruned_objects);
  add("timelines_total", "Timelines that this archiver has begun.", counters_.timelines);
  add("destination_changes_total", "Times that the destination was emptied or replaced.",
      counters_.destination_changes);
  add("clock_jumps_total", "Jumps of the wall clock.", counters_.clock_jumps);
  add("warnings_total", "Failed operations and other warnings.", counters_.warnings);
  return text;
}

}  // namespace truss::archive
