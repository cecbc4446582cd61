#include "upkeep/space_monitor.h"

#include <algorithm>
#include <utility>

#include "members/mark_file.h"
#include "truss/common/coding.h"

namespace truss::server {
namespace {

constexpr Duration kPollInterval = std::chrono::milliseconds(100);
constexpr Duration kPollIntervalWhenLow = std::chrono::milliseconds(20);
constexpr Duration kPeerPollInterval = std::chrono::seconds(1);
constexpr Duration kBetweenShrinks = std::chrono::seconds(30);
constexpr std::uint64_t kLeastShrinkBytes = 64 << 10;
constexpr std::uint64_t kCompactionRoomStep = 16 << 20;

std::string disk_alarm_mark(const ThisMember& member) {
  return join_path(member.dir.member, "disk-full");
}

bool keeps_reserve(const ThisMember& member) {
  return member.env.reserve != nullptr && member.config.disk_reserve_bytes != 0;
}

std::string no_space_request(AlarmAction action, raft::NodeId member) {
  std::string body;
  PbWriter out(body);
  out.put_varint(1, static_cast<std::uint64_t>(action));
  out.put_varint(2, member.value());
  out.put_varint(3, static_cast<std::uint64_t>(AlarmType::kNoSpace));
  return body;
}

}  // namespace

bool SpaceMonitor::is_needed(const ThisMember& member) {
  return member.env.reserve != nullptr || member.config.auto_disarm;
}

SpaceMonitor::SpaceMonitor(Parts parts)
    : p_(parts),
      member_(parts.member),
      mark_(disk_alarm_mark(member_)),
      marked_(exists(member_.env.files, mark_)) {}

void SpaceMonitor::start() {
  p_.executor.post([this] { poll(); });
}

void SpaceMonitor::poll() {
  if (member_.stopping) return;
  if (keeps_reserve(member_)) {
    const Disk db = examine(member_.dir.member);
    const Disk log = examine(member_.dir.wal);
    publish(log.shortage > db.shortage ? log : db);
  }
  const MonoTime now = member_.clock().now();
  if (!busy_ && now >= next_peer_poll_) {
    next_peer_poll_ = now + kPeerPollInterval;
    if (shortage_ >= Shortage::kFull || (member_.config.auto_disarm && alarm_is_on()))
      shrink_db(now);
    review_alarm();
  }
  p_.executor.post_at(now + (shortage_ == Shortage::kNone ? kPollInterval : kPollIntervalWhenLow),
                      [this] { poll(); });
}

// --- This member's disks ---------------------------------------------------------------------

SpaceMonitor::Disk SpaceMonitor::examine(const std::string& dir) {
  const auto usage = member_.env.reserve->usage(dir);
  if (!usage) return {};
  const std::uint64_t reserve = reserve_on(*usage);
  member_.env.reserve->hold(dir, reserve);
  const std::uint64_t all = usage->free_bytes + usage->held_bytes;
  return {shortage_of(*usage, reserve), dir, all - std::min(all, reserve), reserve};
}

/// By default, the reserve is one WAL segment plus a tenth of the database, for the pages that
/// deletes and compactions write before they free any. It is at most a tenth of the disk, so that a
/// small disk stays usable.
std::uint64_t SpaceMonitor::reserve_on(const DiskUsage& usage) const {
  const Config& config = member_.config;
  if (config.disk_reserve_bytes > 0) return static_cast<std::uint64_t>(config.disk_reserve_bytes);
  const std::uint64_t steps = p_.backend.size_bytes() / 10 / kCompactionRoomStep + 1;
  return std::min(config.wal_segment_bytes + steps * kCompactionRoomStep, usage.size_bytes / 10);
}

/// Leaving a state requires more free space than entering it, so that the state does not flap.
SpaceMonitor::Shortage SpaceMonitor::shortage_of(const DiskUsage& usage,
                                                 std::uint64_t reserve) const {
  const std::uint64_t all = usage.free_bytes + usage.held_bytes;
  const std::uint64_t spare = all - std::min(all, usage.missing_segment_bytes);
  const std::uint64_t eighth = reserve / 8;
  if (all < eighth / 2) return Shortage::kSpent;
  if (spare < reserve / 2) return Shortage::kHalfSpent;
  if (spare < reserve + (shortage_ >= Shortage::kFull ? 2 : 1) * eighth) return Shortage::kFull;
  if (spare / (shortage_ >= Shortage::kLow ? 4 : 3) < reserve) return Shortage::kLow;
  return Shortage::kNone;
}

void SpaceMonitor::publish(const Disk& disk) {
  const Shortage before = std::min(std::exchange(shortage_, disk.shortage), Shortage::kFull);
  const bool full = shortage_ >= Shortage::kFull;
  if (!full) dispensable_ = false;
  member_.status.disk_free_bytes = disk.free_bytes;
  member_.status.disk_low = shortage_ >= Shortage::kLow;
  member_.status.disk_full = full;
  pause_appends(shortage_ >= (dispensable_ ? Shortage::kHalfSpent : Shortage::kSpent));
  if (before == std::min(shortage_, Shortage::kFull)) return;
  next_peer_poll_ = {};
  const auto say = [&](LogLevel level, std::string_view message) {
    member_.logger().log(level, message,
                         {{"path", disk.dir},
                          {"free-bytes", disk.free_bytes},
                          {"reserve-bytes", disk.reserve_bytes}});
  };
  if (shortage_ < before) return say(LogLevel::kInfo, "the disk has free space again");
  member_.status.snapshot_wanted = true;
  if (!full)
    return say(LogLevel::kWarn,
               "the disk is nearly full; free some space, or this member will soon reject puts");
  say(LogLevel::kError,
      "the disk is full, so this member rejects puts; free some disk space, or delete keys and "
      "compact (see docs/guides/disk-space.md)");
}

void SpaceMonitor::pause_appends(bool paused) {
  if (member_.status.appends_paused.exchange(paused) == paused) return;
  member_.logger().warn(
      paused ? "stopped accepting log entries from other members until the disk has free space"
             : "resumed accepting log entries from other members");
}

/// Defragments explicitly: automatic defragmentation advances with commits, and there are none
/// while puts are rejected.
void SpaceMonitor::shrink_db(MonoTime now) {
  const std::uint64_t size = p_.backend.size_bytes();
  const std::uint64_t in_use = p_.backend.in_use_bytes();
  const bool worthwhile = in_use + std::max(size / 5, kLeastShrinkBytes) <= size;
  const bool due = now >= next_shrink_ || in_use < in_use_at_shrink_ / 2;
  if (member_.config.auto_defrag_bytes == 0 || !worthwhile || !due) return;
  next_shrink_ = now + kBetweenShrinks;
  in_use_at_shrink_ = in_use;
  p_.backend.defragment([](const Result<>&) {});
}

// --- The cluster -----------------------------------------------------------------------------

void SpaceMonitor::review_alarm() {
  if (shortage_ < Shortage::kFull) {
    if (marked_ || (member_.config.auto_disarm && alarm_is_on() && well_below_quota())) end_alarm();
    return;
  }
  std::vector<Member> voters = member_.other_members();
  std::erase_if(voters, [](const Member& m) { return m.is_learner; });
  if (voters.empty()) return;  // all puts come through this member
  busy_ = true;
  poll_versions(
      member_.env.queries, voters, member_.poll_timeout(), [this, voters](PolledVersions answers) {
        p_.executor.post([this, voters, all = std::move(answers)] { decide(voters, all); });
      });
}

void SpaceMonitor::decide(const std::vector<Member>& voters, const PolledVersions& answers) {
  busy_ = false;
  if (member_.stopping || shortage_ < Shortage::kFull) return;
  std::vector<raft::NodeId> with_space;
  for (std::size_t i = 0; i < voters.size(); ++i) {
    if (answers[i] && !answers[i]->disk_full) with_space.push_back(voters[i].id);
  }
  const auto members = member_.members();
  const bool votes = std::any_of(members->begin(), members->end(), [this](const Member& m) {
    return m.id == member_.id && !m.is_learner;
  });
  dispensable_ = !votes || with_space.size() > (voters.size() + 1) / 2;
  if (!dispensable_) return raise_alarm();
  if (marked_) end_alarm();
  if (votes && member_.status.is_leader) {
    p_.raft.transfer_leader(with_space.front(), [](const Result<>&) {});
  }
}

bool SpaceMonitor::alarm_is_on() const {
  const auto on = p_.alarms.list(AlarmType::kNoSpace);
  return std::any_of(on.begin(), on.end(),
                     [this](const AlarmMember& alarm) { return alarm.member == member_.id; });
}

bool SpaceMonitor::well_below_quota() const {
  return p_.quota.available(p_.quota.limit_bytes() / 4);
}

void SpaceMonitor::raise_alarm() {
  if (alarm_is_on() || member_.status.leader == 0) return;
  if (!std::exchange(marked_, true)) {
    // If the marker cannot be written, the only effect is that the alarm must be cleared manually
    // after a restart.
    (void)make_mark(member_.env.files, mark_);
    member_.logger().warn(
        "raising the NOSPACE alarm because too few members have free disk space to form a quorum");
  }
  busy_ = true;
  p_.proposer.propose(
      Op::kAlarm, no_space_request(AlarmAction::kActivate, member_.id),
      [this](const Result<ApplyResponse>&) { p_.executor.post([this] { busy_ = false; }); });
}

void SpaceMonitor::end_alarm() {
  if (member_.status.leader == 0) return;
  busy_ = true;
  const auto finish = [this](bool ended) {
    busy_ = false;
    if (!ended) return;
    if (std::exchange(marked_, false)) (void)member_.env.files.remove(mark_);
    member_.logger().info("cleared this member's NOSPACE alarm because space is available again");
  };
  p_.proposer.propose(Op::kAlarm, no_space_request(AlarmAction::kDeactivate, member_.id),
                      [this, finish](const Result<ApplyResponse>& answer) {
                        p_.executor.post([finish, ended = answer.has_value()] { finish(ended); });
                      });
}

}  // namespace truss::server
