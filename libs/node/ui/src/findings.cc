#include <algorithm>

#include "addresses.h"
#include "truss/ui/overview.h"
#include "units.h"

namespace truss::ui {
namespace {

using enum Finding::Weight;

// The bounds of `peerbench doctor`, seconds at 99 %.
constexpr double kSlowSync = 0.010;
constexpr double kBadSync = 0.050;
constexpr double kSlowRoundTrip = 0.050;

constexpr std::uint64_t kEnough = 200;  // times, for 99 % of them to mean something

constexpr std::uint64_t kLongLag = 5000;  // entries; beyond it a leader may send its database
constexpr double kNearlyFull = 0.8;       // of the quota
constexpr double kMostlyFree = 0.5;       // of a file that is worth the trouble
constexpr std::uint64_t kWorthTheTrouble = 256 << 20;
constexpr std::uint64_t kManyLeaderChanges = 3;

constexpr std::size_t kNameBytes = 48;

std::string called(const Member& member) {
  return member.name.empty() ? member.id : shortened(member.name, kNameBytes);
}

/// A member goes on believing in its leader for a moment after the others are gone.
bool has_quorum(const Overview& now) {
  int surplus = 0;
  for (const Member& m : now.members) {
    if (!m.learner) surplus += m.self || m.connected ? 1 : -1;
  }
  return now.no_leader_reason.empty() && surplus > 0;
}

/// Nearly all that etcdctl does goes through the log, and would only time out.
void put_off_until_quorum(const Overview& now, Finding& found) {
  const auto needs_quorum = [&](const std::string& command) {
    return command.starts_with("etcdctl") && command != status_command(now);
  };
  if (std::erase_if(found.commands, needs_quorum) == 0) return;
  if (found.todo.ends_with(':')) found.todo.erase(found.todo.rfind(". ") + 1);  // it led to them
  found.todo.insert(0, "Keys, members and alarms can't be changed before a majority is back. ");
}

void add_no_leader(const Overview& now, std::vector<Finding>& out) {
  if (now.no_leader_reason.empty()) return;
  const auto voters = static_cast<std::uint64_t>(std::count_if(
      now.members.begin(), now.members.end(), [](const Member& m) { return !m.learner; }));
  out.push_back({kStopped,
                 "No leader: nobody can write",
                 now.no_leader_reason,
                 "Start members until " + std::to_string(voters / 2 + 1) + " of " +
                     std::to_string(voters) +
                     " voters run, and see that they reach each other's peer URLs. If too many are "
                     "lost for good, walctl survey says which copy to go on with.",
                 {status_command(now)}});
}

void add_alarms(const Overview& now, std::vector<Finding>& out) {
  for (const Alarm& alarm : now.alarms) {
    if (alarm.kind == AlarmKind::kNoSpace) {
      out.push_back(
          {kStopped,
           "Out of space: only reads and deletes are served",
           "The database of " + shortened(alarm.member, kNameBytes) +
               " reached its quota, or its disk is full.",
           "Delete keys that nobody needs, drop old revisions, give their pages back on every "
           "member, then end the alarm. Or start the members with a larger --quota-backend-bytes.",
           {etcdctl(now, "compact " + std::to_string(now.space.revision)), etcdctl(now, "defrag"),
            etcdctl(now, "alarm disarm")}});
    } else if (alarm.kind == AlarmKind::kCorrupt) {
      out.push_back(
          {kStopped,
           "Members hold different data: nobody reads or writes",
           "The comparison doubts " + shortened(alarm.member, kNameBytes) +
               "; the leader's log says more.",
           "Stop that member, remove it, add it again with an empty directory, then end the "
           "alarm. Keep its directory for a look.",
           {etcdctl(now, "endpoint hashkv"), etcdctl(now, "alarm disarm")}});
    } else {
      out.push_back({kDanger,
                     "An alarm that this release doesn't know",
                     "Raised for " + shortened(alarm.member, kNameBytes),
                     "See what the other members, maybe newer ones, say of it.",
                     {etcdctl(now, "alarm list")}});
    }
  }
}

void add_lost_members(const Overview& now, std::vector<Finding>& out) {
  std::uint64_t voters = 0;
  std::uint64_t lost_voters = 0;
  std::string lost;
  for (const Member& m : now.members) {
    if (!m.learner) ++voters;
    if (m.self || m.connected) continue;
    if (!m.learner) ++lost_voters;
    lost += (lost.empty() ? "" : ", ") + called(m);
  }
  if (lost.empty()) return;
  const std::uint64_t majority = voters / 2 + 1;
  const std::uint64_t there = voters - lost_voters;
  out.push_back(
      {there <= majority ? kDanger : kNotice,
       "Not connected: " + lost,
       there < majority    ? "Without them there is no majority."
       : there == majority ? "One more that fails stops all writes."
                           : "A majority is there; writes go on.",
       std::string("Start it, or look at the network between here and its peer URLs.") +
           (has_quorum(now)
                ? " A member that won't come back is best replaced: remove it, then add a new one."
                : ""),
       {has_quorum(now) ? etcdctl(now, "member list -w table") : network_doctor(now)}});
}

void add_lag(const Overview& now, std::vector<Finding>& out) {
  for (const Member& m : now.members) {
    if (!m.connected || m.lag.value_or(0) < kLongLag) continue;
    out.push_back({kNotice,
                   called(m) + " lags " + count_text(*m.lag) + " entries behind",
                   m.lag_reason,
                   "If it doesn't catch up, its disk or processor is too slow for these writes.",
                   {}});
  }
}

void add_disk(const Overview& now, std::vector<Finding>& out) {
  if (now.log_sync.count < kEnough || now.log_sync.most < kSlowSync) return;
  const bool bad = now.log_sync.most >= kBadSync;
  out.push_back(
      {bad ? kDanger : kNotice,
       "The disk is slow: 1 of 100 syncs of the log takes over " + seconds_text(now.log_sync.most),
       bad ? "Each write waits for it, and heartbeats may come late." : "Each write waits for it.",
       "Give the log a disk of its own (--wal-dir), or find who else writes to this one.",
       {disk_doctor(now)}});
}

void add_network(const Overview& now, std::vector<Finding>& out) {
  for (const Member& m : now.members) {
    if (m.self || !m.connected || m.round_trip.count == 0) continue;
    const double limit =
        std::max(kSlowRoundTrip, std::chrono::duration<double>(now.heartbeat_interval).count());
    if (m.round_trip.most < limit) continue;
    out.push_back({kNotice,
                   "The network to " + called(m) + " is slow: " + seconds_text(m.round_trip.most) +
                       " of round trip at 99 %",
                   "A write waits for the faster half of the members.",
                   "Set the heartbeat interval to one and a half round trips, and the election "
                   "time-out to ten heartbeats.",
                   {network_doctor(now)}});
  }
}

void add_unrest(const Overview& now, std::vector<Finding>& out) {
  if (now.leader_changes < kManyLeaderChanges) return;
  out.push_back({kDanger,
                 "The leader changed " + count_text(now.leader_changes) + " times in half an hour",
                 now.late_heartbeats > 0
                     ? "This member sent " + count_text(now.late_heartbeats) + " heartbeats late."
                     : "Heartbeats get lost or come late.",
                 "Look for a starved processor, a slow disk or a broken network before you raise "
                 "--election-timeout.",
                 {network_doctor(now)}});
}

void add_space(const Overview& now, std::vector<Finding>& out) {
  const Space& s = now.space;
  const auto file = static_cast<double>(s.file_bytes);
  const bool full = s.quota_bytes > 0 && file >= kNearlyFull * static_cast<double>(s.quota_bytes);
  const bool holes = s.file_bytes >= kWorthTheTrouble &&
                     static_cast<double>(s.used_bytes) <= (1 - kMostlyFree) * file;
  const bool alarmed = std::any_of(now.alarms.begin(), now.alarms.end(), [](const Alarm& alarm) {
    return alarm.kind == AlarmKind::kNoSpace;  // has said so
  });
  if (alarmed || (!full && !holes)) return;
  std::vector<std::string> commands;
  if (!holes) commands.push_back(etcdctl(now, "compact " + std::to_string(s.revision)));
  commands.push_back(etcdctl(now, "defrag"));
  const std::string free = bytes_text(s.file_bytes - std::min(s.used_bytes, s.file_bytes));
  out.push_back(
      {full ? kDanger : kNotice,
       full
           ? "The database has " + bytes_text(s.file_bytes) + " of its " + bytes_text(s.quota_bytes)
           : "Half of the database file is empty: " + free,
       holes ? free + " of it are free pages, which new data will use."
             : "At the limit the cluster takes no more writes.",
       holes ? "A member gives them back to the disk by itself, a little with each commit, unless "
               "--auto-defrag=false. To have it at once, beside reads and writes:"
             : std::string("Drop old revisions") +
                   (s.compacts_itself ? "" : ", from now on by --auto-compaction-retention") +
                   ", delete what nobody needs, or raise --quota-backend-bytes.",
       std::move(commands)});
}

void add_disk_space(const Overview& now, std::vector<Finding>& out) {
  const Space& s = now.space;
  if (!s.disk_low) return;
  out.push_back(
      {s.disk_full ? kStopped : kDanger,
       s.disk_full ? "The disk is full: this member refuses puts"
                   : "The disk is nearly full: " + bytes_text(s.disk_free_bytes) + " left",
       s.disk_full ? "It lives on its reserve, and takes puts again when space is back."
                   : "When that is used up, this member refuses puts.",
       "Remove other files from it, make it larger, or delete keys and drop old revisions.",
       {etcdctl(now, "compact " + std::to_string(s.revision))}});
}

void add_watches(const Overview& now, std::vector<Finding>& out) {
  if (now.slow_watches == 0) return;
  out.push_back({kNotice,
                 plural(now.slow_watches, "watch", "watches") + " can't keep up",
                 count_text(now.pending_events) + " events wait for their clients.",
                 "Look for clients that read slowly or hang.",
                 {}});
}

}  // namespace

std::vector<Finding> findings(const Overview& now) {
  std::vector<Finding> out;
  add_no_leader(now, out);
  add_disk_space(now, out);
  add_alarms(now, out);
  add_lost_members(now, out);
  add_unrest(now, out);
  add_disk(now, out);
  add_network(now, out);
  add_lag(now, out);
  add_space(now, out);
  add_watches(now, out);
  if (!has_quorum(now)) {
    for (Finding& found : out) put_off_until_quorum(now, found);
  }
  std::stable_sort(out.begin(), out.end(),
                   [](const Finding& a, const Finding& b) { return a.weight < b.weight; });
  return out;
}

}  // namespace truss::ui
