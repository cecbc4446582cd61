// Reads the member's state for the status page. tick() runs periodically: it passes an Observation
// to the EventLog, adds a Sample of the counters to the History, and refreshes a cached copy of
// raft's status, which can only be fetched asynchronously. report() and overview() combine these
// with the current state when a request arrives.

#include "collector.h"

#include <algorithm>
#include <cstdio>

#include "cluster_view.h"
#include "truss/common/format.h"
#include "truss/common/version.h"

namespace truss::ui {
namespace {

/// The interval of ticks during startup.
constexpr Duration kWhileStarting = std::chrono::milliseconds(250);
constexpr Duration kBetweenTicks = std::chrono::seconds(1);

std::int64_t unix_seconds(WallTime time) {
  return time.time_since_epoch() / std::chrono::seconds(1);
}

const char* alarm_word(server::AlarmType type) {
  if (type == server::AlarmType::kNoSpace) return "NOSPACE";
  return type == server::AlarmType::kCorrupt ? "CORRUPT" : "unknown";
}

/// Returns 0 if there is no quota.
std::uint64_t quota_of(const server::Status& status) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(status.quota_bytes, 0));
}

std::string time_of_day(WallTime time) { return format_utc(time, "%H:%M:%S"); }

AlarmKind kind_of(server::AlarmType type) {
  if (type == server::AlarmType::kNoSpace) return AlarmKind::kNoSpace;
  return type == server::AlarmType::kCorrupt ? AlarmKind::kCorrupt : AlarmKind::kOther;
}

/// Capitalizes `text` and ends it with a period.
std::string sentence(std::string_view text) {
  std::string out(text);
  if (!out.empty() && out[0] >= 'a' && out[0] <= 'z')
    out[0] = static_cast<char>(out[0] - 'a' + 'A');
  if (!out.empty() && !out.ends_with('.')) out += '.';
  return out;
}

/// Explains why there is no leader. `seen` is a few seconds old and may predate the leader's loss.
std::string why_no_leader(const raft::Status& seen) {
  if (seen.no_leader == raft::NoLeaderReason::kHasLeader) return "The leader was lost moments ago.";
  return sentence(raft::reason(seen.no_leader));
}

/// Fills in the recent latencies and event counts from the cumulative counters in `past`.
void add_events(const History& past, Overview& out) {
  const Sample& now = past.now();
  const Sample& recent = past.recent();
  out.log_sync = latency_between(recent.log_syncs, now.log_syncs);
  out.commit = latency_between(recent.commits, now.commits);
  out.late_heartbeats = now.late_heartbeats - past.first().late_heartbeats;
  out.leader_changes = now.leader_changes - past.first().leader_changes;
  out.slow_applies = now.slow_applies - past.first().slow_applies;
  out.leases_expired = now.leases_expired - past.first().leases_expired;
  out.points = past.points();
  out.point_interval = History::kInterval;
}

}  // namespace

Collector::Collector(server::Server& server, const Clock& clock, const Options& options)
    : server_(server), clock_(clock), options_(options) {
  server.on_ready([shared = raft_] { shared->ready = true; });
}

Duration Collector::tick() {
  observe();
  const bool sample_due = clock_.now() >= next_sample_;
  if (sample_due) {
    history_.add(sample());
    if (!history_.now().starting) next_sample_ = clock_.now() + History::kInterval;
  }
  // The status of an idle raft node is refreshed only with each sample.
  if (sample_due || !is_raft_idle()) refresh_raft_status();
  return history_.now().starting ? kWhileStarting : kBetweenTicks;
}

/// Whether there is a leader, nothing was committed since the last refresh, and no peer lagged.
bool Collector::is_raft_idle() const {
  const server::Status status = server_.maintenance().status();
  if (status.leader == raft::kNoNode || status.committed != committed_at_refresh_) return false;
  const std::lock_guard lock(raft_->mutex);
  return std::ranges::none_of(raft_->status.peers,
                              [](const raft::PeerStatus& peer) { return peer.behind > 0; });
}

void Collector::refresh_raft_status() {
  committed_at_refresh_ = server_.maintenance().status().committed;
  server_.maintenance().raft_status([shared = raft_](const raft::Status& status) {
    const std::lock_guard lock(shared->mutex);
    shared->status = status;
  });
}

void Collector::observe() {
  Observation now{.time = unix_seconds(clock_.wall()),
                  .starting = !raft_->ready,  // read before the state that it describes
                  .self = server_.config().name};
  const server::Status status = server_.maintenance().status();
  if (status.leader != raft::kNoNode) now.leader = name_of(status.leader);
  now.term = status.term.value();
  for (const Member& m : members())
    now.members[m.id] = {m.name.empty() ? m.id : m.name, m.learner, m.connected, m.peers};
  for (const server::AlarmMember& alarm : server_.maintenance().alarms())
    now.alarms.insert(std::string(alarm_word(alarm.alarm)) + " alarm of " + name_of(alarm.member));
  for (const server::ActiveFault& fault : status.serving.faults)
    now.faults[std::string(server::fault_name(fault.fault))] = server::describe(fault);
  now.turns_clients_away = status.serving.state == server::ServingState::kNotServing;
  now.last_repair = server_.maintenance().counters().last_repair_unix_seconds;
  events_.observe(std::move(now));
  round_trips_.observe(clock_.now(), peers());
}

std::vector<cluster::PeerMetrics> Collector::peers() const {
  return options_.peer_metrics ? options_.peer_metrics() : std::vector<cluster::PeerMetrics>{};
}

raft::Status Collector::raft_status() const {
  const std::lock_guard lock(raft_->mutex);
  return raft_->status;
}

Sample Collector::sample() const {
  const bool starting = !raft_->ready;  // read before the counters that it describes
  const server::Counters counters = server_.maintenance().counters();
  const mvcc::StoreCounters store = server_.store().counters();
  return {.at = clock_.now(),
          .writes = counters.proposals_applied,
          .reads = store.ranges,
          .file_bytes = static_cast<std::uint64_t>(server_.maintenance().status().db_size_bytes),
          .leader_changes = counters.unplanned_leader_changes,
          .late_heartbeats = counters.late_heartbeats,
          .slow_applies = counters.slow_applies,
          .leases_expired = counters.leases_expired,
          .log_syncs = counters.wal_sync_durations,
          .commits = counters.backend_commit_durations,
          .starting = starting};
}

std::string Collector::name_of(raft::NodeId id) const {
  const auto list = server_.members();
  const auto it =
      std::find_if(list->begin(), list->end(), [&](const auto& m) { return m.id == id; });
  return it == list->end() || it->name.empty() ? server::id_text(id) : it->name;
}

std::vector<Member> Collector::members() const {
  const raft::NodeId leader = server_.maintenance().status().leader;
  const auto links = peers();
  std::vector<Member> out;
  const auto all = server_.members();  // Keeps the list alive if the membership changes.
  for (const server::Member& m : *all) {
    Member member{.id = server::id_text(m.id), .name = m.name, .clients = m.client_urls};
    member.self = m.id == server_.member_id();
    member.leader = m.id == leader;
    member.learner = m.is_learner;
    const auto link = std::ranges::find(links, m.id, &cluster::PeerMetrics::peer);
    member.connected = member.self || (link != links.end() && link->active);
    member.peers = m.peer_urls;
    out.push_back(std::move(member));
  }
  // Members that have never started have no name, and come last.
  std::stable_sort(out.begin(), out.end(), [](const Member& a, const Member& b) {
    return a.name.empty() != b.name.empty() ? b.name.empty() : a.name < b.name;
  });
  return out;
}

std::vector<top::PeerView> Collector::peer_views() const {
  const raft::Status seen = raft_status();
  std::vector<top::PeerView> out;
  const auto all = server_.members();
  for (const server::Member& m : *all) {
    if (m.id == server_.member_id()) continue;
    top::PeerView view{server::id_text(m.id)};
    view.down = events_.outage(view.id);
    view.round_trip_seconds = round_trips_.latest(m.id, clock_.now());
    for (const raft::PeerStatus& peer : seen.peers) {
      if (peer.progress.id != m.id) continue;
      // A new leader knows nothing about a peer's log until that peer has acknowledged an entry.
      if (peer.progress.match > raft::Index(0)) view.lag = peer.behind;
      if (peer.behind > 0) view.lag_reason = sentence(raft::reason(peer.lag));
    }
    out.push_back(std::move(view));
  }
  return out;
}

top::MemberReport Collector::report() const {
  const server::Status status = server_.maintenance().status();
  top::MemberReport out{
      .id = server::id_text(server_.member_id()),
      .status = {.software = "truss",
                 .truss_version = std::string(release_version()),
                 .etcd_version = status.version,
                 .state = std::string(server::state_name(status.serving.state)),
                 .faults = server::describe(status.serving),
                 .database_bytes = static_cast<std::uint64_t>(status.db_size_bytes),
                 .quota_bytes = quota_of(status)},
      .started = unix_seconds(started_),
      .committed = status.committed.value(),
      .applied = status.applied.value(),
      .client_pages = options_.client_pages,
      .metrics_pages = options_.metrics_pages,
      .peers = peer_views(),
      .events = events_.events(),
      .load = load_of(options_.usage())};
  if (status.leader == raft::kNoNode && status.serving.state == server::ServingState::kServing)
    out.status.state = "no_leader";
  const top::Window& minute = out.load.last_minute;
  out.status.requests_per_second = top::per_second(minute.total.requests, minute);
  out.status.p99_seconds = top::recent_p99(out.load.minutes);
  return out;
}

Space Collector::space(const server::Status& status) const {
  mvcc::Store& store = server_.store();
  return {.file_bytes = static_cast<std::uint64_t>(status.db_size_bytes),
          .used_bytes = static_cast<std::uint64_t>(status.db_in_use_bytes),
          .quota_bytes = quota_of(status),
          .keys = store.live_keys(),
          .revision = store.current_revision(),
          .compacted = store.compact_revision(),
          .auto_compacts = server_.config().auto_compaction != server::AutoCompaction::kOff,
          .disk_low = status.disk_space != server::DiskSpace::kAmple,
          .disk_full = status.disk_space == server::DiskSpace::kFull,
          .disk_free_bytes = status.disk_free_bytes};
}

Overview Collector::overview() const {
  const server::Status status = server_.maintenance().status();
  const mvcc::WatchStats watches = server_.store().watch_stats();
  Overview out{.self = server_.config().name,
               .cluster = server::id_text(server_.cluster_id()),
               .release = status.version,
               .time = time_of_day(clock_.wall())};
  out.term = status.term.value();
  out.faults = server::describe(status.serving);
  out.turns_clients_away = status.serving.state == server::ServingState::kNotServing;
  if (status.leader == raft::kNoNode) out.no_leader_reason = why_no_leader(raft_status());
  const History past = history_.with(sample());
  out.members = members();
  for (const server::AlarmMember& alarm : server_.maintenance().alarms()) {
    out.alarms.push_back({kind_of(alarm.alarm), name_of(alarm.member)});
  }
  add_events(past, out);
  out.heartbeat_interval = server_.config().heartbeat_interval;
  out.election_timeout = server_.config().election_timeout;
  out.data_dir = server_.config().data_dir;
  out.log_dir =
      server_.config().wal_dir.empty() ? server_.config().data_dir : server_.config().wal_dir;
  out.space = space(status);
  out.watches = watches.watchers;
  out.watch_streams = watches.streams;
  out.slow_watches = watches.slow_watchers;
  out.pending_events = watches.pending_events;
  out.leases = server_.lessor().lease_count();
  out.wall_time = clock_.wall();
  if (options_.certificates) out.certificates = options_.certificates();
  return out;
}

}  // namespace truss::ui
