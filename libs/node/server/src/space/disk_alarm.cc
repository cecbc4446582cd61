#include "space/disk_alarm.h"

#include <algorithm>
#include <utility>

#include "truss/apply/log_request.h"

/// A NOSPACE alarm has one of two causes. An "automatic" alarm is due to a full disk, and a "quota"
/// alarm is due to a database that has reached its quota. review() first clears quota alarms if a
/// quarter of the quota is free. It then raises and clears automatic alarms as the health policy
/// decides. See docs/decisions/0016-full-disk.md.
namespace truss::server {
namespace {

std::string no_space_request(AlarmAction action, raft::NodeId member) {
  const bool disk_full = action == AlarmAction::kActivate;
  return encode_body(AlarmRequest{action, {member, AlarmType::kNoSpace}, disk_full});
}

/// Whether this member stands in for another one that cannot clear its own alarm. Any member does
/// so for one that was removed, or that a restore gave a new ID. The leader also does so for one
/// that is disconnected, which shrinks its own file when it returns.
bool stands_in_for(const ThisMember& self, raft::NodeId id) {
  if (std::ranges::count(*self.members(), id, &Member::id) == 0) return true;
  return self.status.is_leader && self.env.transport.active_since(id) == MonoTime{};
}

/// Returns the members that have a quota alarm. An alarm without a member ID comes from an
/// operator.
std::vector<raft::NodeId> all_quota_alarms(const Alarms& alarms,
                                           const std::vector<raft::NodeId>& of_full_disks) {
  std::vector<raft::NodeId> ids;
  for (const AlarmMember& alarm : alarms.list(AlarmType::kNoSpace)) {
    const raft::NodeId id = alarm.member;
    if (id != raft::kNoNode && std::ranges::count(of_full_disks, id) == 0) ids.push_back(id);
  }
  return ids;
}

bool is_responsible_for(const ThisMember& self, raft::NodeId id) {
  return self.config.auto_disarm && (id == self.id || stands_in_for(self, id));
}

/// Returns the members whose alarms `--auto-disarm` lets this member clear.
std::vector<raft::NodeId> quota_alarms(const DiskAlarm::Dependencies& dependencies,
                                       const std::vector<raft::NodeId>& of_full_disks) {
  std::vector<raft::NodeId> ids = all_quota_alarms(dependencies.alarms, of_full_disks);
  std::erase_if(ids, [&](raft::NodeId id) { return !is_responsible_for(dependencies.member, id); });
  return ids;
}

}  // namespace

DiskAlarm::DiskAlarm(Dependencies dependencies)
    : p_(dependencies),
      member_(dependencies.member),
      legacy_mark_(member_.dir.disk_full()),
      has_legacy_mark_(exists(member_.env.files, legacy_mark_)) {}

bool DiskAlarm::is_on(raft::NodeId member) const {
  return std::ranges::any_of(p_.alarms.list(AlarmType::kNoSpace),
                             [member](const AlarmMember& alarm) { return alarm.member == member; });
}

bool DiskAlarm::awaits_smaller_database() const {
  return !quota_alarms(p_, automatic_alarms()).empty();
}

bool DiskAlarm::has_quota_alarm() const {
  return !all_quota_alarms(p_.alarms, automatic_alarms()).empty();
}

std::vector<raft::NodeId> DiskAlarm::peers_with_quota_alarm() const {
  std::vector<raft::NodeId> ids = all_quota_alarms(p_.alarms, automatic_alarms());
  std::erase_if(ids, [this](raft::NodeId id) { return is_responsible_for(member_, id); });
  return ids;
}

std::vector<raft::NodeId> DiskAlarm::automatic_alarms() const {
  std::vector<raft::NodeId> members = p_.alarms.caused_by_full_disk();
  // Earlier releases recorded in a file that a full disk had caused this member's alarm.
  if (has_legacy_mark_) members.push_back(member_.id);
  return members;
}

/// Returns false if the decision has to wait for the responses of the peers.
bool DiskAlarm::review() {
  const bool full = member_.status.disk_full;
  if (!full) announced_ = false;
  // A full disk must not stop the other members' writes if the quorum does not need this member.
  const bool blocks_quorum = full && !member_.health.verdict().writes.dispensable;
  for (const raft::NodeId id : quota_alarms(p_, automatic_alarms())) {
    if (blocks_quorum || !p_.quota.file_fits(p_.quota.limit_bytes() / 4)) break;
    clear(id,
          [this, id] { return std::ranges::count(quota_alarms(p_, automatic_alarms()), id) > 0; });
  }
  const auto members = member_.members();
  const std::vector<raft::NodeId> earlier = std::exchange(active_, automatic_alarms());
  member_.health.record_disk_alarm(!active_.empty());
  const HealthDecision::Writes verdict = member_.health.verdict().writes;
  const auto is_needed = [&](raft::NodeId id) {
    return verdict.alarms && std::ranges::count(*verdict.alarms, id) > 0;
  };
  // One failed query must not block the puts of the whole cluster.
  const bool was_needed = std::exchange(was_needed_, is_needed(member_.id));
  if (is_needed(member_.id) && (verdict.all_reachable || was_needed)) raise();
  if (!verdict.alarms) return !full && active_.empty();
  // The peers' responses may predate a new alarm, so only alarms that the previous review has
  // already seen are cleared.
  for (const raft::NodeId id : earlier) {
    if (is_needed(id) || std::ranges::count(active_, id) == 0) continue;
    clear(id, [this, id, members] {
      return member_.members() == members && std::ranges::count(automatic_alarms(), id) > 0;
    });
  }
  return true;
}

/// A lost proposal is repeated by the next review.
void DiskAlarm::raise() {
  if (is_on(member_.id) || member_.status.leader == 0) return;
  if (!std::exchange(announced_, true)) {
    member_.logger().warn(
        "raising the NOSPACE alarm because too few members have free disk space to form a quorum");
  }
  p_.proposer.propose(Op::kAlarm, no_space_request(AlarmAction::kActivate, member_.id),
                      [](const Result<ApplyResponse>&) {});
}

/// Clears the alarm if `still_wanted` holds after a linearizable read. The read keeps this member
/// from acting on an old state, in which the alarm had another cause.
void DiskAlarm::clear(raft::NodeId member, std::function<bool()> still_wanted) {
  if (member_.status.leader == 0 || !clearing_.insert(member).second) return;
  const auto finish = [this, member](bool done) {
    p_.executor.post([this, member, done] {
      clearing_.erase(member);
      if (done) cleared(member);
    });
  };
  p_.proposer.linearizable_read_notify([=, this](const Result<>& current) {
    p_.executor.post([=, this, is_current = current.has_value()] {
      if (!is_current || !still_wanted()) return finish(false);
      p_.proposer.propose(
          Op::kAlarm, no_space_request(AlarmAction::kDeactivate, member),
          [finish](const Result<ApplyResponse>& response) { finish(response.has_value()); });
    });
  });
}

void DiskAlarm::cleared(raft::NodeId member) {
  if (member != member_.id) {
    return member_.logger().info("cleared another member's NOSPACE alarm because its cause is gone",
                                 {{"member-id", id_text(member)}});
  }
  announced_ = false;
  if (std::exchange(has_legacy_mark_, false)) (void)member_.env.files.remove(legacy_mark_);
  member_.logger().info("cleared this member's NOSPACE alarm because space is available again");
}

}  // namespace truss::server
