#include "space_findings.h"

#include <algorithm>
#include <set>

#include "addresses.h"
#include "members.h"
#include "truss/common/log_text.h"
#include "units.h"

namespace truss::ui {
namespace {

constexpr double kNearlyFull = 0.8;  // fraction of the quota
constexpr std::uint64_t kMinDefragBytes = 256 << 20;

constexpr const char* kDeleteFirst =
    "First delete the keys that you no longer need; boltctl top shows what uses the space. Then "
    "run the commands in order. The compaction "
    "discards all history. ";

bool is_near_quota(const Member& member) { return quota_use(member) >= kNearlyFull; }

bool is_mostly_free(const Space& s) {
  return s.file_bytes >= kMinDefragBytes && s.used_bytes <= s.file_bytes / 2;
}

/// Whether the member's database can cause an alarm, as far as the page knows.
bool may_be_near_quota(const Member& member) {
  if (member.name.empty() || member.status.quota_bytes == 0) return false;
  return !quota_use(member) || is_near_quota(member);
}

/// Returns the sentences that tell how to shrink the files that defrag_command() leaves out, among
/// those of the `selected` members. Each sentence ends with a space.
std::string steps_for_skipped_members(const Overview& now, bool (*selected)(const Member&)) {
  const std::string absent =
      member_names(now, [&](const Member& m) { return selected(m) && !responds(m); });
  const std::string learners =
      member_names(now, [&](const Member& m) { return selected(m) && m.learner; });
  std::string out;
  if (!absent.empty()) {
    out += "The commands skip the members that do not respond (" + absent +
           "), which can raise the alarm when they return. Bring them back first, or follow this "
           "page's advice again when they have caught up. ";
  }
  if (!learners.empty()) {
    out += "Learners (" + learners +
           ") reject defrag. Directly after that command, wait until each learner has logged "
           "\"finished scheduled compaction\" for the latest compaction, stop it, run \"boltctl "
           "compact DATA_DIR --in-place "
           "--discard-original\" on its machine, and start it. ";
  }
  return out;
}

void add_no_space_alarm(const Overview& now, const std::string& members,
                        std::vector<Finding>& out) {
  out.push_back({Finding::Severity::kStopped,
                 "Out of space (NOSPACE alarm): the cluster accepts only reads and deletes",
                 "The database reached its quota, or the disk is full, on " + members + ".",
                 kDeleteFirst + steps_for_skipped_members(now, may_be_near_quota) +
                     "Alternatively, restart the members with a larger "
                     "--quota-backend-bytes and disarm the alarm.",
                 {compact_command(now), defrag_command(now), etcdctl(now, "alarm disarm")}});
}

void add_disk_space(const Overview& now, std::vector<Finding>& out) {
  const Space& s = now.space;
  if (!s.disk_low) return;
  out.push_back({s.disk_full ? Finding::Severity::kStopped : Finding::Severity::kDanger,
                 s.disk_full
                     ? "The disk is full: this member rejects puts"
                     : "The disk is nearly full: " + binary_size_text(s.disk_free_bytes) + " left",
                 s.disk_full ? "The member is running on its disk reserve. It accepts puts again "
                               "when space is available."
                             : "When the disk is full, this member will reject puts.",
                 "Remove other files from the disk, enlarge the disk, or delete keys and then "
                 "compact old revisions.",
                 {compact_command(now)}});
}

void add_quotas(const Overview& now, std::vector<Finding>& out) {
  std::string members;
  bool needs_compaction = false;
  for (const Member& m : now.members) {
    if (!is_near_quota(m)) continue;
    members += (members.empty() ? "" : ", ") + display_name(m) + " (" +
               quota_use_text(quota_use(m).value_or(0)) + ")";
    needs_compaction |= !(m.self && is_mostly_free(now.space));
  }
  if (members.empty()) return;
  const std::string skipped = steps_for_skipped_members(now, may_be_near_quota);
  Finding found{
      Finding::Severity::kDanger,
      "The database is near its quota on " + members,
      "When one member's database reaches its quota, the whole cluster accepts only "
      "reads and deletes.",
      "At least half of the file is free pages, so it is enough to defragment. " + skipped,
      {defrag_command(now)}};
  if (needs_compaction) {
    found.advice =
        kDeleteFirst + skipped + "Alternatively, raise --quota-backend-bytes." +
        (now.space.auto_compacts ? ""
                                 : " Set --auto-compaction-retention to compact automatically.");
    found.commands.insert(found.commands.begin(), compact_command(now));
  }
  out.push_back(std::move(found));
}

void add_free_pages(const Overview& now, std::vector<Finding>& out) {
  const Space& s = now.space;
  if (!is_mostly_free(s)) return;
  out.push_back({Finding::Severity::kNotice,
                 "At least half of the database file is unused: " +
                     binary_size_text(s.file_bytes - s.used_bytes),
                 "New data will reuse these free pages.",
                 "The member shrinks the file gradually with each commit, unless "
                 "--auto-defrag=false is set. To reclaim the space now, defragment. " +
                     steps_for_skipped_members(now, [](const Member& m) { return m.self; }),
                 {defrag_command(now)}});
}

}  // namespace

std::string alarmed_members(const Overview& now, AlarmKind kind) {
  constexpr std::size_t kMaxBytes = 48;
  std::set<std::string> names;
  for (const Alarm& alarm : now.alarms) {
    if (alarm.kind == kind) names.insert(shortened(alarm.member, kMaxBytes));
  }
  std::string out;
  for (const std::string& name : names) out += (out.empty() ? "" : ", ") + name;
  return out;
}

void add_space_findings(const Overview& now, std::vector<Finding>& out) {
  const std::string alarmed = alarmed_members(now, AlarmKind::kNoSpace);
  std::vector<Finding> found;
  if (!alarmed.empty()) add_no_space_alarm(now, alarmed, found);
  add_disk_space(now, found);
  if (alarmed.empty()) {
    add_quotas(now, found);
    add_free_pages(now, found);
  }
  std::set<std::string> given;
  for (Finding& one : found) {
    std::erase_if(one.commands,
                  [&](const std::string& command) { return given.contains(command); });
    given.insert(one.commands.begin(), one.commands.end());
    out.push_back(std::move(one));
  }
}

}  // namespace truss::ui
