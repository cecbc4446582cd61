#include "space/space_monitor.h"

#include <algorithm>
#include <utility>

/// Each poll() measures the disks, turns the result into a SpacePlan, and then:
/// 1. Extends the reserves, publishes the disk state, and sends DiskAdmission (the gate) its
///    budget.
/// 2. Frees space if the disk is nearly full, through SpaceReclaimer and SmallerDatabase.
/// 3. Reviews the NOSPACE alarms about once a second, through QuotaCompactor and DiskAlarm.
///
/// An entry is "stored" once the database has committed it. See docs/decisions/0016-full-disk.md.
namespace truss::server {
namespace {

/// With this interval, a member turns clients away within a second after its disk has filled up.
constexpr Duration kIdlePollInterval = std::chrono::milliseconds(500);
constexpr Duration kBusyPollInterval = std::chrono::milliseconds(100);
/// A member is busy if it has applied this many entries since the previous poll.
constexpr std::uint64_t kBusyEntries = 10;
constexpr Duration kReviewInterval = std::chrono::seconds(1);
/// File systems free blocks in the background, so a shorter wait for space may end without help.
constexpr Duration kLongWait = std::chrono::seconds(3);

bool keeps_reserve(const Config& config, const Environment& environment) {
  return environment.reserve != nullptr && config.disk_reserve_bytes != 0;
}

const std::string& directory_of(GrowingFile file, const DataDir& dir) {
  return file == GrowingFile::kWal ? dir.wal : dir.snap;
}

std::string nearest_existing(FileSystem& files, std::string path) {
  while (!exists(files, path) && parent_path(path) != path) path = parent_path(path);
  return path;
}

std::string describe_shortage(const DiskUsage& usage, const std::string& dir) {
  if (usage.lacks_inodes) return dir + " has no free inodes";
  if (usage.over_quota) return dir + " has reached a disk quota";
  return dir + " has " + std::to_string(usage.free_bytes) + " bytes free";
}

}  // namespace

bool SpaceMonitor::is_needed(const ThisMember& member) {
  return member.env.reserve != nullptr || member.config.auto_disarm;
}

/// Fits the WAL's segment size to its volume, and enables the reserve, before any file is opened.
void SpaceMonitor::prepare(Config& config, const Environment& environment) {
  if (!keeps_reserve(config, environment)) return;
  DiskReserve& reserve = *environment.reserve;
  const std::string dir = nearest_existing(environment.files, config.dir().wal);
  const auto usage = reserve.usage(GrowingFile::kWal, dir);
  if (!usage) return;
  config.wal_segment_bytes = SpacePlan::segment_bytes(config.wal_segment_bytes, usage->size_bytes);
  const SpacePlan plan(config, *usage, *usage, {});
  for (const GrowingFile file : {GrowingFile::kWal, GrowingFile::kDatabase}) {
    ReserveTarget target = plan.target(file);
    target.small_file_bytes = 0;
    reserve.hold(file, dir, target);
  }
}

SpaceMonitor::SpaceMonitor(Dependencies dependencies)
    : p_(dependencies),
      member_(dependencies.member),
      status_(member_.status),
      gate_(p_.raft.policies().disk_admission),
      alarm_({member_, p_.executor, p_.proposer, p_.alarms, p_.quota}),
      reclaimer_({member_, p_.executor, p_.purge_executor, p_.backend, p_.machine}),
      smaller_database_({member_, p_.executor, p_.raft, p_.peer_rpc, p_.backend, reclaimer_}),
      quota_compactor_({member_, p_.executor, p_.proposer, p_.peer_rpc, alarm_, p_.quota,
                        p_.backend, p_.store}) {
  if (const auto plan = measure()) {
    const raft::Index stored(p_.backend.committed_consistent_index());
    p_.raft.enable_disk_admission(stored, [this] { p_.executor.post([this] { poll(); }); });
    gate_.allow(allowance(*plan, stored, stored));
    publish(*plan, {});
    member_.env.reserve->allow_waiting(true);
  }
}

void SpaceMonitor::start() {
  p_.ready.when_notified([this] { ready_ = true; });
  p_.executor.post([this] { poll(); });
}

/// Returns nullopt if no reserve is kept, or if neither volume can be measured. If only one can be
/// measured, the other is treated as unlimited.
std::optional<SpacePlan> SpaceMonitor::measure() const {
  if (!keeps_reserve(member_.config, member_.env)) return std::nullopt;
  auto database = member_.env.reserve->usage(GrowingFile::kDatabase, member_.dir.snap);
  auto wal = member_.env.reserve->usage(GrowingFile::kWal, member_.dir.wal);
  if (!database && !wal) return std::nullopt;
  constexpr std::uint64_t kVast = std::uint64_t{1} << 50;
  const DiskUsage unlimited{.size_bytes = kVast, .free_bytes = kVast};
  return SpacePlan(member_.config, database.value_or(unlimited), wal.value_or(unlimited),
                   {p_.backend.in_use_bytes(), p_.store.live_keys(), gate_.unstored_bytes()});
}

DiskAdmission::Allowance SpaceMonitor::allowance(const SpacePlan& plan, raft::Index stored,
                                                 raft::Index applied) {
  const HealthDecision::Writes verdict = member_.health.verdict().writes;
  return {plan.budget(!verdict.dispensable), stored, applied, plan.remeasure_bytes(),
          verdict.majority_is_full};
}

void SpaceMonitor::poll() {
  if (member_.stopping) return;
  if (timer_ != TimerId::kNone) p_.executor.cancel(timer_);
  const bool busy = manage_disks();
  review_cluster();
  timer_ = p_.executor.post_at(
      member_.clock().now() + (busy ? kBusyPollInterval : kIdlePollInterval), [this] {
        timer_ = TimerId::kNone;
        poll();
      });
}

/// Returns whether the next poll should come soon.
bool SpaceMonitor::manage_disks() {
  // The indexes are read before the disks are measured, so that an entry that is stored meanwhile
  // is counted twice rather than not at all.
  const raft::Index stored(p_.backend.committed_consistent_index());
  const raft::Index applied = status_.applied_index();
  auto plan = measure();
  if (!plan) return false;
  hold_reserves(*plan);
  // Extending the reserves changes the free space, so measure again unless space is ample.
  if (auto after = plan->is_settled() ? std::nullopt : measure()) plan = after;
  const DiskAdmission::Activity activity = gate_.take_activity();
  publish(*plan, activity);
  p_.raft.mailbox().defer(
      [&gate = gate_, allowed = allowance(*plan, stored, applied)] { gate.allow(allowed); });
  // Entries that changed nothing count as unstored until the next commit.
  if (status_.disk_full && applied > stored && std::exchange(flushed_, applied) != applied) {
    p_.backend.commit([] {});
  }
  if (status_.disk_full) reclaimer_.shrink_database();
  if (plan->wants_purge() || status_.disk_full) reclaimer_.purge_wal();
  // A member is dispensable if its disk is full and the other voters with space form a quorum.
  const bool stuck = status_.appends_paused && member_.health.verdict().writes.dispensable;
  smaller_database_.pursue(*plan, stuck);
  const bool many = applied - std::exchange(polled_, applied) >= kBusyEntries;
  return (activity.appended && (many || status_.disk_low)) || status_.disk_full;
}

void SpaceMonitor::hold_reserves(const SpacePlan& plan) {
  for (const GrowingFile file : {GrowingFile::kWal, GrowingFile::kDatabase}) {
    ReserveTarget target = plan.target(file);
    if (smaller_database_.probes_free_space()) target.small_file_bytes = 0;
    member_.env.reserve->hold(file, directory_of(file, member_.dir), target);
  }
}

void SpaceMonitor::publish(const SpacePlan& plan, const DiskAdmission::Activity& activity) {
  const bool was_full = status_.disk_full;
  const bool was_low = status_.disk_low;
  const bool full = activity.refused || plan.is_full(was_full);
  const bool low = full || plan.is_low(was_low);
  const GrowingFile file = plan.tighter_file();
  const DiskUsage& usage = plan.usage(file);
  status_.disk_free_bytes = usage.over_quota ? 0 : usage.free_bytes;
  status_.disk_reserve_bytes = usage.held_bytes;
  status_.disk_low = low;
  status_.disk_full = full;
  record_paused(full && (activity.refused_append || status_.appends_paused));
  report_waiting(usage, directory_of(file, member_.dir));
  if (full == was_full && low == was_low) return;
  log_change(plan, was_full || !low);
  if (full == was_full) return;
  next_review_ = {};
  member_.health.report(Fault::kDiskFull, full ? Condition::kFailing : Condition::kHealthy,
                        {.detail = describe_shortage(usage, directory_of(file, member_.dir))});
}

void SpaceMonitor::log_change(const SpacePlan& plan, bool improved) {
  const auto say = [&](LogLevel level, std::string_view message) {
    member_.logger().log(level, message,
                         {{"path", directory_of(plan.tighter_file(), member_.dir)},
                          {"free-bytes", status_.disk_free_bytes.load()},
                          {"reserve-bytes", status_.disk_reserve_bytes.load()}});
  };
  if (improved) return say(LogLevel::kInfo, "the disk has free space again");
  if (!status_.disk_full) {
    return say(LogLevel::kWarn,
               "the disk is nearly full; free some space, or this member will soon reject puts");
  }
  say(LogLevel::kError,
      "the disk is full, so this member rejects puts; free some disk space, or delete keys and "
      "compact (see docs/guides/disk-space.md)");
}

/// Reports a write that has waited for space for kLongWait. A member that is not ready responds to
/// no health check, so it exits instead, as etcd does.
void SpaceMonitor::report_waiting(const DiskUsage& usage, const std::string& dir) {
  const MonoTime now = member_.clock().now();
  waiting_since_ = usage.write_waits ? std::optional(waiting_since_.value_or(now)) : std::nullopt;
  const bool waiting = now - waiting_since_.value_or(now) >= kLongWait;
  if (std::exchange(waiting_reported_, waiting) == waiting) return;
  std::string detail = describe_shortage(usage, dir);
  if (waiting) {
    detail +=
        ", and the disk reserve is used up; enlarge the volume, or delete other files, copies or "
        "snapshots on it";
    if (!ready_) member_.env.process.fatal("cannot start: no space left on device: " + detail);
    detail = "a write is waiting for disk space: " + detail;
    member_.logger().error(detail);
  } else {
    member_.logger().info("the write that was waiting for disk space has finished");
  }
  if (status_.disk_full)
    member_.health.report(Fault::kDiskFull, Condition::kFailing, {.detail = detail});
}

void SpaceMonitor::record_paused(bool paused) {
  if (status_.appends_paused.exchange(paused) == paused) return;
  member_.logger().warn(paused ? "stopped accepting log entries; this member is taking no entries "
                                 "from other members until the disk has free space"
                               : "resumed accepting log entries from other members");
}

/// A new leader may never have received this member's alarm, so it causes an early review.
void SpaceMonitor::review_cluster() {
  const MonoTime now = member_.clock().now();
  const std::uint64_t leader = status_.leader;
  if (std::exchange(reviewed_leader_, leader) == leader && now < next_review_) return;
  quota_compactor_.review();
  if (alarm_.review()) next_review_ = now + kReviewInterval;
}

}  // namespace truss::server
