#include "truss/ui/ui.h"

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <mutex>

#include "addresses.h"
#include "admission.h"
#include "history.h"
#include "key_groups.h"
#include "truss/raft/status.h"

namespace truss::ui {
namespace {

constexpr int kMaxWaiting = 16;  // queued requests; each may need a password hash
constexpr Duration kWhileStarting = std::chrono::milliseconds(250);  // between samples
constexpr std::size_t kLoggedNameBytes = 128;

struct Visit {
  std::string authorization;
  std::string remote;
  std::string site;  ///< scheme, host and port, as the visitor requested them
  Visitors visitors;
};

std::string time_of_day(WallTime time) {
  const auto seconds =
      std::chrono::duration_cast<std::chrono::seconds>(time.time_since_epoch()).count() % 86400;
  char text[16];
  std::snprintf(text, sizeof text, "%02d:%02d:%02d", static_cast<int>(seconds / 3600),
                static_cast<int>(seconds / 60 % 60), static_cast<int>(seconds % 60));
  return text;
}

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
  out.moments = past.moments();
  out.moment_length = History::kInterval;
}

// These headers forbid scripts, external resources, framing and caching.
const net::Metadata kHeaders = {{"Content-Type", "text/html; charset=utf-8"},
                                {"Content-Security-Policy",
                                 "default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; "
                                 "form-action 'none'; frame-ancestors 'none'"},
                                {"X-Content-Type-Options", "nosniff"},
                                {"Referrer-Policy", "no-referrer"},
                                {"Cache-Control", "no-store"}};

}  // namespace

/// Everything except the constructor, install() and stop() runs on `thread`.
struct Ui::Impl {
  /// The latest status from the raft thread. It is shared because a callback may outlive the Ui.
  struct Raft {
    std::mutex mutex;
    raft::Status status;
    std::atomic<bool> ready{false};
  };

  Impl(server::Server& s, Runtime& r, Options o)
      : server(s), runtime(r), options(std::move(o)), thread(r.make_executor("ui")) {
    server.on_ready([shared = raft] { shared->ready = true; });
    thread->post([this] { take_sample(); });
  }

  /// Takes a sample and schedules the next one.
  void take_sample() {
    history.add(sample());
    server.maintenance().raft_status([raft = raft](const raft::Status& status) {
      std::lock_guard lock(raft->mutex);
      raft->status = status;
    });
    const Duration pause = history.now().starting ? kWhileStarting : History::kInterval;
    thread->post_at(runtime.clock().now() + pause, [this] { take_sample(); });
  }

  std::vector<cluster::PeerMetrics> peers() const {
    return options.peer_metrics ? options.peer_metrics() : std::vector<cluster::PeerMetrics>{};
  }

  /// Queues a request for `thread`. Runs on a network thread.
  void queue(Visit visit, net::HttpReply reply) {
    if (waiting.fetch_add(1) >= kMaxWaiting) {
      --waiting;
      return reply.send(429, {{"Content-Type", "text/plain; charset=utf-8"}, {"Retry-After", "1"}},
                        "Too many requests for this page are pending; try again in a second.\n");
    }
    thread->post([this, reply, who = std::move(visit)]() mutable {
      reply.closed() ? reply.abort() : answer(who, reply);
      --waiting;
    });
  }

  void answer(const Visit& visit, net::HttpReply& reply) const {
    const Admission verdict =
        admission(server.auth_store(), visit.authorization, server.config().bcrypt_cost);
    if (verdict.status != 200) return reject(visit, verdict, reply);
    Overview now = overview();
    now.space.groups_hidden = visit.visitors == Visitors::kAnybody && verdict.user.empty();
    link_members(now, visit.site, on_client_urls);
    reply.send(200, kHeaders, page(now));
  }

  void reject(const Visit& visit, const Admission& verdict, net::HttpReply& reply) const {
    if (options.logger != nullptr && !verdict.refusal.empty()) {
      options.logger->warn("rejected a login to /ui",
                           {{"user", std::string_view(verdict.user).substr(0, kLoggedNameBytes)},
                            {"remote-addr", visit.remote},
                            {"error", verdict.refusal}});
    }
    const int status = verdict.status;
    net::Metadata headers = {{"Content-Type", "text/plain; charset=utf-8"}};
    if (status == 401)
      headers.emplace_back("WWW-Authenticate", "Basic realm=\"etcd\", charset=\"UTF-8\"");
    reply.send(status, headers,
               "To see this page, log in as a user with permission to read every key.\n");
  }

  Sample sample() const;
  Overview overview() const;
  std::vector<Member> members(const raft::Status& seen, const History& past) const;
  Space space(const server::Status& status) const;

  std::string name_of(raft::NodeId id) const;

  server::Server& server;
  Runtime& runtime;
  const Options options;
  const std::shared_ptr<Raft> raft = std::make_shared<Raft>();
  History history;
  std::atomic<bool> on_client_urls{false};
  std::atomic<int> waiting{0};  ///< requests queued for `thread`
  std::unique_ptr<Executor> thread;
};

Sample Ui::Impl::sample() const {
  const bool starting = !raft->ready;  // read before the counters that it describes
  const server::Counters counters = server.maintenance().counters();
  const mvcc::StoreCounters store = server.store().counters();
  Sample out{.at = runtime.clock().now(),
             .writes = counters.proposals_applied,
             .reads = store.ranges,
             .file_bytes = static_cast<std::uint64_t>(server.maintenance().status().db_size_bytes),
             .leader_changes = counters.leader_changes,
             .late_heartbeats = counters.late_heartbeats,
             .slow_applies = counters.slow_applies,
             .leases_expired = counters.leases_expired,
             .log_syncs = counters.wal_sync_durations,
             .commits = counters.backend_commit_durations,
             .round_trips = {},
             .starting = starting};
  for (const auto& peer : peers()) out.round_trips[peer.peer] = peer.round_trips;
  return out;
}

std::string Ui::Impl::name_of(raft::NodeId id) const {
  const auto list = server.members();
  const auto it =
      std::find_if(list->begin(), list->end(), [&](const auto& m) { return m.id == id; });
  return it == list->end() || it->name.empty() ? server::id_text(id) : it->name;
}

std::vector<Member> Ui::Impl::members(const raft::Status& seen, const History& past) const {
  const raft::NodeId leader = server.maintenance().status().leader;
  const auto links = peers();
  std::vector<Member> out;
  const auto members = server.members();  // Keeps the list alive if the membership changes.
  for (const server::Member& m : *members) {
    Member member{.id = server::id_text(m.id), .name = m.name, .clients = m.client_urls};
    member.self = m.id == server.member_id();
    member.leader = m.id == leader;
    member.learner = m.is_learner;
    const auto link =
        std::find_if(links.begin(), links.end(), [&](const auto& l) { return l.peer == m.id; });
    member.connected = member.self || (link != links.end() && link->active);
    for (const raft::PeerStatus& peer : seen.peers) {
      if (peer.progress.id != m.id) continue;
      member.lag = peer.behind;
      if (peer.behind > 0) member.lag_reason = sentence(raft::reason(peer.lag));
    }
    if (member.leader) member.lag = 0;
    member.round_trip = past.round_trip(m.id);
    member.peers = m.peer_urls;
    out.push_back(std::move(member));
  }
  std::stable_sort(out.begin(), out.end(), [](const Member& a, const Member& b) {
    return a.name.empty() != b.name.empty() ? b.name.empty() : a.name < b.name;
  });
  return out;
}

Space Ui::Impl::space(const server::Status& status) const {
  mvcc::Store& store = server.store();
  return {.file_bytes = static_cast<std::uint64_t>(status.db_size_bytes),
          .used_bytes = static_cast<std::uint64_t>(status.db_in_use_bytes),
          .quota_bytes = static_cast<std::uint64_t>(std::max<std::int64_t>(status.quota_bytes, 0)),
          .keys = store.live_keys(),
          .revision = store.current_revision(),
          .compacted = store.compact_revision(),
          .auto_compacts = server.config().auto_compaction != server::AutoCompaction::kOff,
          .groups = key_groups(store),
          .disk_low = status.disk_space != server::DiskSpace::kAmple,
          .disk_full = status.disk_space == server::DiskSpace::kFull,
          .disk_free_bytes = status.disk_free_bytes};
}

Overview Ui::Impl::overview() const {
  raft::Status raft_now;
  {
    std::lock_guard lock(raft->mutex);
    raft_now = raft->status;
  }
  const server::Status status = server.maintenance().status();
  const mvcc::WatchStats watches = server.store().watch_stats();
  Overview out{.self = server.config().name,
               .cluster = server::id_text(server.cluster_id()),
               .release = status.version,
               .time = time_of_day(runtime.clock().wall())};
  out.term = status.term.value();
  out.faults = server::describe(status.serving);
  out.turns_clients_away = status.serving.state == server::ServingState::kNotServing;
  if (status.leader == raft::kNoNode) out.no_leader_reason = why_no_leader(raft_now);
  const History past = history.with(sample());
  out.members = members(raft_now, past);
  for (const server::AlarmMember& alarm : server.maintenance().alarms()) {
    out.alarms.push_back({kind_of(alarm.alarm), name_of(alarm.member)});
  }
  add_events(past, out);
  out.heartbeat_interval = server.config().heartbeat_interval;
  out.election_timeout = server.config().election_timeout;
  out.log_dir =
      server.config().wal_dir.empty() ? server.config().data_dir : server.config().wal_dir;
  out.space = space(status);
  out.watches = watches.watchers;
  out.watch_streams = watches.streams;
  out.slow_watches = watches.slow_watchers;
  out.pending_events = watches.pending_events;
  out.leases = server.lessor().leases().size();
  out.wall_time = runtime.clock().wall();
  if (options.certificates) out.certificates = options.certificates();
  return out;
}

Ui::Ui(server::Server& server, Runtime& runtime, Options options)
    : impl_(std::make_unique<Impl>(server, runtime, std::move(options))) {}

Ui::~Ui() { stop(); }

void Ui::stop() { impl_->thread->stop(); }

void Ui::install(net::Server& net, Visitors visitors) {
  if (visitors == Visitors::kClients) impl_->on_client_urls = true;
  net.add_http({.path = "/ui",
                .handler = [impl = impl_.get(), visitors](const net::HttpRequest& request,
                                                          net::HttpReply reply) {
                  if (request.method != "GET" && request.method != "HEAD") {
                    return reply.send(405, {{"Allow", "GET"}}, "");
                  }
                  const std::string site = (request.secure ? "https://" : "http://") +
                                           std::string(request.header("host"));
                  impl->queue(
                      {std::string(request.header("authorization")), request.peer, site, visitors},
                      std::move(reply));
                }});
}

}  // namespace truss::ui
