#include "consensus/failover/fault_detector.h"

#include <algorithm>
#include <numeric>
#include <string>
#include <utility>

#include "truss/common/log_text.h"

namespace truss::server {
namespace {

/// A healthy machine can delay a thread by this much, whatever the heartbeat interval is.
constexpr Duration kSchedulingNoise = std::chrono::milliseconds(50);
/// The shortest time without a commit after which the backend's thread is probed.
constexpr Duration kProbeAfter = std::chrono::milliseconds(400);

/// How long a delay must last to be a fault: just under one and a half election timeouts. A hung
/// disk is then acted on within two.
Ticks ticks_to_fault(Ticks election_ticks) { return std::max<Ticks>(election_ticks * 7 / 5, 4); }

Condition condition_of(bool degraded, bool failing) {
  if (failing) return Condition::kFailing;
  return degraded ? Condition::kDegraded : Condition::kHealthy;
}

std::uint64_t count_of(const DurationCounts& durations) {
  const DurationCounts::Sample sample = durations.sample();
  return std::accumulate(sample.counts.begin(), sample.counts.end(), std::uint64_t{0});
}

Duration time_in_applies(const ApplyTimes& times) {
  double seconds = 0;
  for (std::size_t op = 0; op < ApplyTimes::kOps.size(); ++op) {
    seconds += times.of(op).good.sample().sum_seconds + times.of(op).failed.sample().sum_seconds;
  }
  return std::chrono::duration_cast<Duration>(std::chrono::duration<double>(seconds));
}

}  // namespace

FaultDetector::FaultDetector(ThisMember& member, Database database)
    : member_(member),
      database_(database),
      tick_(member.config.heartbeat_interval),
      election_ticks_(member.config.election_ticks()),
      wal_(std::max<Ticks>(election_ticks_ / 5, 2), ticks_to_fault(election_ticks_)),
      backend_(std::max<Ticks>(election_ticks_ / 2, 2), ticks_to_fault(election_ticks_)) {}

void FaultDetector::tick(const Sample& sample) {
  const MonoTime now = member_.clock().now();
  const Duration elapsed = now - std::exchange(last_tick_, now);
  measure_load(elapsed);
  check_cpu(sample.lateness, elapsed);
  check_wal(sample.unsynced);
  check_database(sample.sends_snapshot);
  check_backlog(sample);
}

/// `load_` grows by the time that a slow but healthy machine (16 MiB/s) needs to store the new WAL
/// bytes, and shrinks as time passes. A shorter delay than `load_` is blamed on load, not a fault.
void FaultDetector::measure_load(Duration elapsed) {
  const std::uint64_t written = member_.status.wal_bytes.load(std::memory_order_relaxed);
  load_ += time_to_store(written - std::exchange(wal_bytes_, written)) - elapsed;
  load_ = std::clamp(load_, Duration{}, time_to_store(UINT64_MAX));
}

/// `time_lost_` grows with each late tick and shrinks with each punctual one. The CPU is starved at
/// `limit`. A single pause is not starvation, so one tick adds at most three fifths of that.
void FaultDetector::check_cpu(Duration lateness, Duration elapsed) {
  const MonoTime now = last_tick_;
  const Duration limit = ticks_to_fault(election_ticks_) * tick_;
  const bool late = lateness >= std::max({tick_, kSchedulingNoise, load_});
  time_lost_ += late ? std::min(lateness, limit * 3 / 5) : -elapsed;
  time_lost_ = std::clamp(time_lost_, Duration{}, 2 * limit);
  const bool starved = time_lost_ >= limit;
  // Starvation with long pauses stalls clients, and makes the member "failing" instead of
  // "degraded". That lasts until the member has run for as long as its last pause, at most an
  // election timeout.
  const Duration timeout = member_.config.election_timeout;
  if (starved && late && lateness >= timeout / 5) {
    stalls_clients_until_ = now + std::min(lateness, timeout);
  }
  member_.health.report(Fault::kCpuStarved, condition_of(starved, now < stalls_clients_until_),
                        {.delay = lateness});
}

void FaultDetector::check_wal(const UnsyncedAppends& unsynced) {
  wal_.sample(!unsynced.empty(),
              unsynced.finished() + member_.status.wal_syncs.load(std::memory_order_relaxed),
              time_to_store(unsynced.bytes_in_sync()) / tick_);
  member_.status.disk_dead = wal_.is_hung();
  const bool failing = wal_.is_hung() || (wal_.is_slow() && unsynced.over_limit());
  FaultDetails evidence{.delay = wal_.delay() * tick_};
  if (failing) evidence.detail = binary_size_text(unsynced.bytes()) + " are not synced";
  member_.health.report(Fault::kSlowWal, condition_of(wal_.is_slow(), failing),
                        std::move(evidence));
}

/// Clients do not wait for the database's disk. If it makes the apply loop wait, check_backlog()
/// reports that.
void FaultDetector::check_database(bool sends_snapshot) {
  probe_database(sends_snapshot);
  const std::uint64_t run = empty_tasks_run_.load(std::memory_order_relaxed);
  backend_.sample(run < empty_tasks_posted_ && !member_.status.applying_snapshot, run,
                  load_ / tick_);
  member_.health.report(Fault::kSlowDatabase, condition_of(backend_.is_slow(), false),
                        {.delay = backend_.delay() * tick_});
}

/// If a commit is overdue, posts an empty task to see whether the backend's thread is blocked. The
/// overdue commit alone does not prove a slow disk: the batch may be waiting for the WAL, or the
/// entries may have changed nothing. Sending a snapshot needs that thread too, even while the
/// cluster cannot commit any entry.
void FaultDetector::probe_database(bool sends_snapshot) {
  const raft::Index applied = member_.status.applied_index();
  const std::uint64_t commits = count_of(database_.metrics.commits);
  const bool committed = std::exchange(commits_, commits) != commits;
  if (committed) probed_ = applied;
  const bool has_work = probed_ != applied || sends_snapshot;
  without_commit_ = committed || !has_work ? 0 : without_commit_ + 1;
  const Duration interval = std::max(member_.config.backend_batch_interval, kProbeAfter);
  if (without_commit_ * tick_ <= interval + tick_ || empty_tasks_run_ < empty_tasks_posted_) return;
  probed_ = applied;
  ++empty_tasks_posted_;
  database_.executor.post([this] { ++empty_tasks_run_; });
}

/// `apply_` remembers a commit index (its mark), and its age is the number of ticks for which that
/// entry has stayed unapplied. An old backlog is a fault unless the entries have not arrived
/// (`entries_missing_`) or load explains it (`busy`). A backlog without a slow disk is tolerated
/// for longer, because an expensive request delays all members alike. The replay at startup does
/// not count (`caught_up_`), because the member has no clients yet.
void FaultDetector::check_backlog(const Sample& sample) {
  const raft::Index committed = member_.status.committed_index();
  const raft::Index applied = member_.status.applied_index();
  const raft::Index target = std::max(committed, sample.cluster_commit);
  // A partition is no local fault, so a backlog is forgotten while the leader is silent. A backlog
  // that has already lasted for two election timeouts is kept.
  if (!sample.hears_leader && apply_.age() < 2 * election_ticks_) apply_ = {};
  const bool marked = apply_.mark() != raft::Index{};
  apply_.sample(target, applied);
  if ((marked && apply_.age() == 0) || member_.health.is_ready()) caught_up_ = true;
  const Ticks age = caught_up_ ? apply_.age() : 0;
  const bool disk_fault = wal_.is_slow() || backend_.is_slow() || member_.status.appends_paused;
  // After a local fault, the backlog is not blamed on the network or on load.
  const bool local_cause = disk_fault || member_.health.has(Fault::kDiskFull) ||
                           member_.health.has(Fault::kApplyBacklog);
  next_entry_.sample(std::min(target, applied + 1), applied);
  const bool busy = is_working_off(apply_.age()) && !local_cause;  // load explains the backlog
  entries_missing_ = age > 0 && committed < apply_.mark() && !local_cause && !busy;
  const Ticks limit = disk_fault ? ticks_to_fault(election_ticks_) : 3 * election_ticks_;
  const bool failing = age >= limit && !entries_missing_ && !busy;
  FaultDetails evidence{.delay = age * tick_};
  if (failing) evidence.detail = std::to_string(target - applied) + " entries are not applied";
  member_.health.report(Fault::kApplyBacklog, condition_of(false, failing), std::move(evidence));
}

/// Whether load explains a backlog of this age: entries keep being applied, and they are either
/// large or take most of the time. Once the backlog makes requests time out, clients are better off
/// with a member that keeps up, whatever the cause is.
bool FaultDetector::is_working_off(Ticks age) {
  if (age == 0) return false;
  const Duration total = time_in_applies(member_.status.apply_times);
  if (age == 1) apply_time_ = total;
  if (next_entry_.age() >= 3 * election_ticks_) return false;
  if (age * tick_ >= member_.config.request_timeout()) return false;
  return is_loaded() || 2 * (total - apply_time_) >= age * tick_;
}

}  // namespace truss::server
