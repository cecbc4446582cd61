// Derives the findings at the top of the status page. Each add_*() function checks the Overview for
// one problem, and appends a Finding with its cause and advice. findings() runs them all, removes
// the commands that cannot work without a quorum, and sorts by severity.

#include <algorithm>
#include <map>

#include "addresses.h"
#include "members.h"
#include "network_findings.h"
#include "space_findings.h"
#include "truss/common/log_text.h"
#include "truss/ui/overview.h"
#include "units.h"

namespace truss::ui {
namespace {

using enum Finding::Severity;

// The thresholds of `peerbench doctor`, as p99 latencies in seconds.
constexpr double kSlowSync = 0.010;
constexpr double kBadSync = 0.050;

constexpr std::uint64_t kMinSamples = 200;  // samples needed for a meaningful p99

// A lag of this many raft entries is reported. Beyond it, the leader may send a snapshot.
constexpr std::uint64_t kLongLag = 5000;
constexpr std::uint64_t kManyLeaderChanges = 3;

constexpr std::size_t kShownCertificateBytes = 100;

/// Whether there is a leader and most voters are connected. The connections matter because a member
/// still reports a leader briefly after losing its peers.
bool has_quorum(const Overview& now) {
  int surplus = 0;
  for (const Member& m : now.members) {
    if (!m.learner) surplus += m.self || m.connected ? 1 : -1;
  }
  return now.no_leader_reason.empty() && surplus > 0;
}

/// Removes the commands that need a quorum. Most etcdctl commands go through raft and would time
/// out.
void drop_commands_needing_quorum(const Overview& now, Finding& found) {
  const auto needs_quorum = [&](const std::string& command) {
    return command.starts_with("etcdctl") && command != status_command(now);
  };
  if (std::erase_if(found.commands, needs_quorum) == 0) return;
  found.advice.insert(
      0, "Restore quorum first: until then, keys, members and alarms cannot be changed. ");
}

void add_no_leader(const Overview& now, std::vector<Finding>& out) {
  if (now.no_leader_reason.empty()) return;
  const auto voters = static_cast<std::uint64_t>(std::count_if(
      now.members.begin(), now.members.end(), [](const Member& m) { return !m.learner; }));
  out.push_back(
      {kStopped,
       "No leader: the cluster cannot accept writes",
       now.no_leader_reason,
       "Start members until at least " + std::to_string(quorum_size(now)) + " of " +
           std::to_string(voters) +
           " voting members are running, and check that they can reach each other's peer URLs. "
           "If too many members are permanently lost, run walctl survey to choose the data "
           "directory to recover from (see docs/guides/disaster-recovery.md).",
       {status_command(now)}});
}

void add_corruption(const Overview& now, std::vector<Finding>& out) {
  const std::string members = alarmed_members(now, AlarmKind::kCorrupt);
  if (members.empty()) return;
  out.push_back(
      {kStopped,
       "Members hold different data (CORRUPT alarm): the cluster rejects reads and writes",
       "The consistency check suspects the data of " + members +
           ". The leader's log messages have the details.",
       "Stop the suspected member and keep a copy of its data directory, in case its data turns "
       "out to be correct. Remove the member "
       "from the cluster and add it again with an empty data directory. Then disarm the alarm.",
       {etcdctl(now, "endpoint hashkv"), etcdctl(now, "alarm disarm")}});
}

void add_other_alarms(const Overview& now, std::vector<Finding>& out) {
  const std::string members = alarmed_members(now, AlarmKind::kOther);
  if (members.empty()) return;
  out.push_back({kDanger,
                 "An alarm of a type unknown to this release is active",
                 "The alarm was raised for " + members + ".",
                 "List the alarms on the other members. A newer release may recognize the type.",
                 {etcdctl(now, "alarm list")}});
}

void add_silent_members(const Overview& now, std::vector<Finding>& out) {
  const std::string members =
      member_names(now, [](const Member& m) { return m.connected && !responds(m); });
  if (members.empty()) return;
  out.push_back({kDanger,
                 "Members that do not respond: " + members,
                 "Their connections are still open, but the latest request for their status failed "
                 "or timed out. A suspended process, an overloaded machine or a very slow network "
                 "link can cause this.",
                 "Check whether their processes are suspended or overloaded, and check the network "
                 "to their peer URLs. Also open another member's page, because the link of this "
                 "member may be the slow one.",
                 {status_command(now)}});
}

void add_members_without_leader(const Overview& now, std::vector<Finding>& out) {
  const std::string members =
      member_names(now, [](const Member& m) { return m.status.state == "no_leader"; });
  if (members.empty() || !now.no_leader_reason.empty()) return;
  out.push_back(
      {kDanger,
       "Members that have no leader: " + members,
       "They cannot serve writes or linearizable reads, although this member has a leader.",
       "Unless an election is in progress, check the network between these members and the leader.",
       {status_command(now)}});
}

void add_lost_members(const Overview& now, std::vector<Finding>& out) {
  std::uint64_t voters = 0;
  std::uint64_t lost_voters = 0;
  std::string lost;
  for (const Member& m : now.members) {
    if (!m.learner) ++voters;
    if (m.self || m.connected) continue;
    if (!m.learner) ++lost_voters;
    lost += (lost.empty() ? "" : ", ") + display_name(m);
  }
  if (lost.empty()) return;
  const std::uint64_t majority = voters / 2 + 1;
  const std::uint64_t reachable_voters = voters - lost_voters;
  out.push_back(
      {reachable_voters <= majority ? kDanger : kNotice,
       "Unreachable members: " + lost,
       reachable_voters < majority ? "The remaining members do not form a quorum."
       : reachable_voters == majority
           ? "If one more voting member fails, the cluster loses quorum and "
             "stops accepting writes."
           : "The cluster still has a quorum and accepts writes.",
       std::string("Start each unreachable member, or check the network between this member and "
                   "its peer URLs.") +
           (has_quorum(now)
                ? " Replace a member that is permanently lost: remove it, then add a new one."
                : ""),
       {has_quorum(now) ? etcdctl(now, "member list -w table") : network_doctor(now)}});
}

void add_lag(const Overview& now, std::vector<Finding>& out) {
  for (const Member& m : now.members) {
    if (!m.connected || m.lag.value_or(0) < kLongLag) continue;
    out.push_back(
        {kNotice,
         "Member " + display_name(m) + " is " + count_text(*m.lag) +
             " raft entries behind the leader",
         m.lag_reason,
         "If the member does not catch up, its disk or CPU is too slow for the current write "
         "rate.",
         {}});
  }
}

void add_disk(const Overview& now, std::vector<Finding>& out) {
  if (now.log_sync.count < kMinSamples || now.log_sync.p99 < kSlowSync) return;
  const bool bad = now.log_sync.p99 >= kBadSync;
  out.push_back(
      {bad ? kDanger : kNotice,
       "The disk is slow: the p99 latency of WAL fsync is " + seconds_text(now.log_sync.p99),
       bad ? "Every write waits for a WAL fsync, and heartbeats may be delayed."
           : "Every write waits for a WAL fsync.",
       "Put the write-ahead log (WAL) on a dedicated disk with --wal-dir, or check whether other "
       "processes write to this disk.",
       {disk_doctor(now)}});
}

void add_leader_changes(const Overview& now, std::vector<Finding>& out) {
  if (now.leader_changes < kManyLeaderChanges) return;
  out.push_back({kDanger,
                 "The leader changed " + count_text(now.leader_changes) +
                     " times in the last 30 minutes, not counting transfers",
                 now.late_heartbeats > 0
                     ? "This member sent " + count_text(now.late_heartbeats) + " heartbeats late."
                     : "The leaders crashed, or their heartbeats were lost or delayed.",
                 "Check for CPU starvation, a slow disk or network problems before you raise "
                 "--election-timeout.",
                 {network_doctor(now)}});
}

void add_serving_state(const Overview& now, std::vector<Finding>& out) {
  if (now.faults.empty()) return;
  if (now.turns_clients_away) {
    out.push_back({kStopped,
                   "This member is turning clients away",
                   "The cause: " + now.faults + ". The other members are serving the clients.",
                   "Fix the cause. The member accepts clients again when it has caught up.",
                   {}});
    return;
  }
  out.push_back({kDanger,
                 "This member has a local fault",
                 "The cause: " + now.faults + ". The member is still serving its clients.",
                 "Fix the cause. Until then, the member leaves leadership to a healthier member "
                 "if there is one.",
                 {}});
}

void add_sick_members(const Overview& now, std::vector<Finding>& out) {
  for (const Member& m : now.members) {
    if (m.self || m.status.faults.empty()) continue;
    out.push_back(
        {kDanger,
         "Member " + display_name(m) +
             (m.status.state == "not_serving" ? " is turning clients away" : " has a local fault"),
         "The cause: " + m.status.faults + ".",
         "Fix the cause on that member's machine. Its own status page and log have the details.",
         {}});
  }
}

void add_noisy_clients(const Overview& now, std::vector<Finding>& out) {
  for (const top::Noisy& noisy : now.noisy) {
    out.push_back({kDanger,
                   "Noisy client: " + noisy.summary,
                   "That is " + top::percent_text(noisy.share) +
                       " of the total of all clients. Such a load can slow down other clients, and "
                       "make the disks and the network look slow.",
                   now.names_hidden
                       ? kHowToSeeNames
                       : "Fix, slow down or stop that client. To follow the load live, run:",
                   {top_command(now)}});
  }
}

void add_watches(const Overview& now, std::vector<Finding>& out) {
  if (now.slow_watches == 0) return;
  out.push_back({kNotice,
                 plural(now.slow_watches, "watch is", "watches are") + " falling behind",
                 count_text(now.pending_events) + " events are waiting to be sent to clients.",
                 "Check for clients that read their watch streams slowly or have stopped reading.",
                 {}});
}

/// Rounds down to the largest unit of which there are at least two.
std::string time_left_text(std::chrono::seconds left) {
  const auto seconds = static_cast<std::uint64_t>(left.count());
  if (left >= std::chrono::days(2)) return plural(seconds / 86400, "day", "days");
  if (left >= std::chrono::hours(2)) return plural(seconds / 3600, "hour", "hours");
  if (left >= std::chrono::minutes(2)) return plural(seconds / 60, "minute", "minutes");
  return plural(seconds, "second", "seconds");
}

/// The expiring certificates of one file.
struct ExpiringFile {
  const net::LoadedCertificate* first = nullptr;  ///< the first to expire
  std::uint64_t others = 0;
};

Finding certificate_finding(const ExpiringFile& file, WallTime now) {
  const net::LoadedCertificate& first = *file.first;
  const net::ExpiryStage stage = first.stage(now);
  const bool expired = stage == net::ExpiryStage::kExpired;
  const std::string when =
      expired ? "has expired" : "expires in " + time_left_text(first.time_left(now));
  std::string why = "The certificate \"" + shortened(first.subject, kShownCertificateBytes) +
                    (expired ? "\" was" : "\" is") + " valid until " + first.expiry_text() +
                    ". After that time, new connections that depend on it fail.";
  if (file.others > 0) {
    why += " The file has " + plural(file.others, "more certificate", "more certificates") +
           " to replace.";
  }
  return {
      stage == net::ExpiryStage::kSoon ? Finding::Severity::kNotice : Finding::Severity::kDanger,
      "A certificate " + when + ": " + shortened(first.file, kShownCertificateBytes),
      std::move(why),
      "Replace the certificate, or remove it from the file if it is a CA that is no longer "
      "used. The member reloads the file without a restart (see "
      "docs/guides/rotate-certificates.md).",
      {}};
}

/// Adds one finding for each file that has a certificate which has expired or expires soon.
void add_expiring_certificates(const Overview& now, std::vector<Finding>& out) {
  std::map<std::string_view, ExpiringFile> files;
  for (const net::LoadedCertificate& one : now.certificates) {
    if (one.stage(now.wall_time) == net::ExpiryStage::kDistant) continue;
    const auto [file, is_new] = files.try_emplace(one.file, ExpiringFile{&one});
    // A file that has several uses is listed once for each of them.
    if (!is_new && one.use == file->second.first->use) ++file->second.others;
  }
  for (const auto& [path, file] : files) out.push_back(certificate_finding(file, now.wall_time));
}

}  // namespace

std::vector<Finding> findings(const Overview& now) {
  std::vector<Finding> out;
  add_noisy_clients(now, out);  // It comes first, because it can cause the other findings.
  add_no_leader(now, out);
  add_serving_state(now, out);
  add_corruption(now, out);
  add_space_findings(now, out);
  add_other_alarms(now, out);
  add_sick_members(now, out);
  add_expiring_certificates(now, out);
  add_lost_members(now, out);
  add_slow_links(now, out);  // A slow link can cause the next findings.
  add_silent_members(now, out);
  add_members_without_leader(now, out);
  add_leader_changes(now, out);
  add_disk(now, out);
  add_lag(now, out);
  add_watches(now, out);
  if (!has_quorum(now)) {
    for (Finding& found : out) drop_commands_needing_quorum(now, found);
  }
  std::stable_sort(out.begin(), out.end(),
                   [](const Finding& a, const Finding& b) { return a.severity < b.severity; });
  return out;
}

std::vector<std::string> unknowns(const Overview& now) {
  std::vector<std::string> out;
  const auto add = [&](const char* what, const std::string& names) {
    if (!names.empty()) out.push_back(what + names);
  };
  add("the use of the quota on ", member_names(now, [](const Member& m) {
        return responds(m) && !quota_use(m) && m.status.quota_bytes != 0;
      }));
  add("local faults of ",
      member_names(now, [](const Member& m) { return m.status.state == "running"; }));
  add("the round-trip time from ", unmeasured_links(now));
  return out;
}

}  // namespace truss::ui
