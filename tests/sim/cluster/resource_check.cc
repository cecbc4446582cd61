#include "resource_check.h"

#include <algorithm>
#include <utility>

#include "truss/snap/snap_file.h"

namespace truss::simulator {
namespace {

/// Delayed responses and a growing pause explain this many repeats in quick succession.
constexpr double kBurstOfRepeats = 20;
/// The limit on received databases and partial downloads, beyond the snapshots that are retained.
constexpr std::size_t kSpareDatabases = 2;

bool is_received_database(const std::string& name) {
  return name.ends_with(".snap.db") || name.starts_with("tmp");
}

}  // namespace

std::optional<std::string> ResourceCheck::observe(const std::string& url, Sample sample) {
  const Sample before = std::exchange(samples_[url], std::move(sample));
  const Sample& now = samples_[url];
  const std::size_t databases = std::ranges::count_if(now.snap_files, is_received_database);
  if (databases > settings_.max_snapshots + kSpareDatabases) {
    return "keeps " + std::to_string(databases) + " received databases on its disk";
  }
  const std::size_t unused = std::ranges::count_if(now.snap_files, [&](const std::string& name) {
    return snap::parse_snap_db_file_name(name).value_or(raft::Index()) > now.committed;
  });
  if (unused > kSpareDatabases) {
    return "keeps " + std::to_string(unused) + " received databases that raft has not accepted";
  }
  const bool stuck = before.incarnation == now.incarnation && !before.leads && !now.leads &&
                     before.applied == now.applied && before.committed > before.applied;
  const bool grows = stuck && before.queued_bytes > settings_.max_backlog_bytes() &&
                     now.queued_bytes > before.queued_bytes;
  // An entry takes a little less memory once it is synced, which can make room for one more append.
  growths_[url] = grows ? growths_[url] + 1 : 0;
  if (growths_[url] >= 2) {
    return "applies nothing, but its queued entries grew to " + std::to_string(now.queued_bytes) +
           " bytes";
  }
  return std::nullopt;
}

std::optional<std::string> ResourceCheck::observe(const std::string& url,
                                                  const raft::Message& message, bool from_etcd,
                                                  MonoTime now) {
  const bool is_snapshot = message.type == raft::MessageType::kSnap;
  if (!is_snapshot && (message.type != raft::MessageType::kApp || message.entries.empty())) {
    return std::nullopt;
  }
  Traffic& traffic = traffic_[{url, message.term}];
  const bool cannot_store = samples_[url].cannot_store;
  // An etcd leader repeats its entries for every heartbeat response, also among etcd members.
  if (from_etcd && !cannot_store) return std::nullopt;
  const Duration per_repeat =
      cannot_store ? settings_.election_timeout : settings_.heartbeat_interval / 2;
  const std::chrono::duration<double> elapsed = now - std::exchange(traffic.paid_until, now);
  traffic.debt = std::max(0.0, traffic.debt - elapsed / per_repeat);
  if (traffic.debt == 0) traffic.repeated_bytes = 0;
  if (!is_snapshot && std::exchange(traffic.last_start, message.index) != message.index) {
    return std::nullopt;
  }
  for (const raft::Entry& entry : message.entries) traffic.repeated_bytes += entry.data.size();
  if (++traffic.debt <= kBurstOfRepeats) return std::nullopt;
  return std::string(cannot_store ? "cannot store entries, but it has" : "has") +
         " received the same entries again and again, " + std::to_string(traffic.repeated_bytes) +
         " bytes in total";
}

}  // namespace truss::simulator
