#include "workloads.h"

#include <algorithm>
#include <numeric>

#include "kv_client.h"
#include "truss/common/coding.h"
#include "truss/mvcc/errors.h"

namespace truss::simulator {

/// What all clients share: the choice of endpoints, keys and timeouts.
class Workloads::Client {
 public:
  Client(Cluster& cluster, const std::string& name)
      : cluster_(cluster),
        configuration_(cluster.configuration),
        history_(cluster.history),
        scheduler_(cluster.scheduler),
        dice_(cluster.dice(name)),
        kv_(cluster, name) {}
  virtual ~Client() = default;

  virtual void step() = 0;
  virtual bool writes() const { return true; }
  virtual bool has_reached(std::int64_t) const { return true; }
  const std::string& name() const { return kv_.name(); }

 protected:
  /// Returns the next endpoint that accepts connections, in round-robin order as etcd's Go client
  /// does. Learners serve only serializable reads.
  Host& next_host(bool learners_too = false) {
    for (;;) {
      for (std::size_t tried = 0; tried < cluster_.hosts().size(); ++tried) {
        Host& host = cluster_.hosts()[++turn_ % cluster_.hosts().size()];
        if (accepts_clients(host) &&
            (learners_too || !host.server()->maintenance().status().is_learner)) {
          return host;
        }
      }
      scheduler_.sleep(100ms);
    }
  }
  std::string any_key() { return key(dice_.between(0, configuration_.keys - 1)); }
  static std::string key(int number) { return kFirstKey + std::to_string(10 + number); }
  Step any_range(Step::Kind kind) {
    const int first = dice_.between(0, configuration_.keys - 1);
    return {kind, key(first), dice_.one_in(3) ? key(first + dice_.between(1, 8)) : ""};
  }
  Step any_put(std::string put_key) {
    const bool large = dice_.one_in(configuration_.large_value_odds);
    Step step = kv_.new_put(std::move(put_key), dice_.between(0, large ? 9000 : 60));
    step.prev_kv = dice_.one_in(3);
    return step;
  }
  Duration patience() const { return 3 * configuration_.election_timeout(); }
  /// Sometimes the client cancels its request almost immediately.
  Duration any_timeout() {
    if (dice_.one_in(configuration_.cancel_odds)) return dice_.between(0ms, 20ms);
    return impatient_ && !dice_.one_in(10) ? configuration_.election_timeout() / 4 : patience();
  }
  void note(const std::string& what) { cluster_.trace.note(name(), what); }

  Cluster& cluster_;
  const Configuration& configuration_;
  History& history_;
  Scheduler& scheduler_;
  Dice dice_;
  KvClient kv_;

 private:
  std::size_t turn_ = dice_.below(5);
  /// Patient clients soon all wait for a faulty member. Impatient ones keep the other members busy.
  const bool impatient_ = dice_.one_in(2);
};

class Workloads::KvWorkload final : public Client {
 public:
  using Client::Client;

  bool has_reached(std::int64_t revision) const override { return reached_ >= revision; }

  void step() override {
    scheduler_.sleep(dice_.one_in(3) ? 10us : dice_.between(1ms, configuration_.think_time));
    switch (any_action()) {
      case Action::kPut:
        return send({.success = {any_put(any_key())}});
      case Action::kDelete:
        return send({.success = {any_range(Step::Kind::kDelete)}});
      case Action::kTxn:
        return send(any_txn());
      case Action::kRange:
        return send(any_read());
      case Action::kBurst:
        return burst();
      case Action::kCompact:
        return compact();
      case Action::kDefragment:
        return defragment();
      default:
        return move_leader();
    }
  }

 private:
  Action any_action() {
    if (read_only_) return Action::kRange;
    const auto& weights = configuration_.action_weights;
    int left = dice_.between(1, std::accumulate(weights.begin(), weights.end(), 0));
    std::size_t index = 0;
    while ((left -= weights[index]) > 0) ++index;
    return static_cast<Action>(index);
  }

  void send(const Request& request) {
    Host& host = home_ != nullptr ? *home_ : next_host(request.serializable);
    const auto response = kv_.send(host, request, any_timeout());
    if (sticky_ && !request.serializable) home_ = response ? &host : nullptr;
    if (!response) return;
    if (!request.serializable) reached_ = response->revision;
    for (const Records& records : response->results) {
      for (const Record& record : records) seen_[record.key] = record;
    }
  }

  Request any_read() {
    Request request{.success = {any_range(Step::Kind::kRange)}};
    request.serializable = dice_.one_in(5);
    if (dice_.one_in(5)) request.revision = recent_revision();
    return request;
  }

  std::int64_t recent_revision() {
    return std::max<std::int64_t>(1, history_.acknowledged - dice_.one_of({0, 1, 5, 20, 60}));
  }

  /// Compares with what this client last saw, so that both branches are common.
  Comparison any_comparison() {
    using enum Comparison::Relation;
    Comparison comparison{.key = any_key()};
    const Record& seen = seen_[comparison.key];
    const std::int64_t numbers[] = {seen.version, seen.create_revision, seen.mod_revision, 0};
    const int target = dice_.between(0, 3);
    comparison.target = static_cast<Comparison::Target>(target);
    comparison.number = numbers[target];
    comparison.value = seen.value;
    comparison.relation = comparison.target == Comparison::Target::kValue
                              ? dice_.one_of({kEqual, kNotEqual})
                              : dice_.one_of({kEqual, kGreater, kLess, kNotEqual});
    return comparison;
  }

  /// etcd rejects a branch that writes a key twice, so the steps use consecutive keys.
  std::vector<Step> any_branch() {
    std::vector<Step> steps;
    const int first = dice_.between(0, configuration_.keys - 1);
    const int count = dice_.between(1, std::min(3, configuration_.keys));
    for (int i = 0; i < count; ++i) {
      const std::string step_key = key((first + i) % configuration_.keys);
      steps.push_back(dice_.one_in(4) ? Step{Step::Kind::kDelete, step_key} : any_put(step_key));
      if (dice_.one_in(3)) steps.push_back(any_range(Step::Kind::kRange));
    }
    return steps;
  }

  Request any_txn() {
    Request request{{any_comparison()}, any_branch()};
    if (dice_.one_in(4)) request.comparisons.push_back(any_comparison());
    request.failure = dice_.one_in(2) ? any_branch() : std::vector{any_range(Step::Kind::kRange)};
    return request;
  }

  /// Sends many puts without waiting, so that members batch them.
  void burst() {
    Host& host = next_host();
    for (int left = dice_.between(5, 30); left > 0; --left) {
      (void)kv_.send(host, {.success = {any_put(any_key())}}, 1us);
    }
  }

  template <class T>
  void maintain(const std::string& what, const Cluster::Call<T>& request) {
    Host& host = next_host();
    note("-> " + host.name + ": " + what);
    (void)cluster_.call<T>(Connection(host), any_timeout(), request);
  }

  void compact() {
    const std::int64_t revision = recent_revision();
    history_.compaction_sent = std::max(history_.compaction_sent, revision);
    std::string body;
    PbWriter(body).put_varint(1, revision);
    PbWriter(body).field_varint(2, dice_.one_in(2));  // physical
    maintain<server::ApplyResponse>(
        "compact " + std::to_string(revision), [&](server::Server& server, auto done) {
          server.kv().propose(server::Op::kCompaction, body, std::move(done));
        });
  }

  void defragment() {
    maintain<void>("defragment", [](server::Server& server, auto done) {
      server.maintenance().defragment(std::move(done));
    });
  }

  void move_leader() {
    if (cluster_.members().empty()) return;
    const server::Member target = dice_.pick(cluster_.members());
    maintain<void>("move the leader to " + target.name, [&](server::Server& server, auto done) {
      server.cluster().move_leader(target.id, std::move(done));
    });
  }

  const bool sticky_ = dice_.one_in(2);  ///< stays with one member until a request fails
  /// No write ever blocks a read-only client, so it keeps reading from a deposed leader.
  const bool read_only_ = sticky_ && name() != "c1" && dice_.one_in(2);
  Host* home_ = nullptr;
  std::map<std::string, Record> seen_;
  std::int64_t reached_ = 0;
};

/// Grants a lease, attaches keys, keeps the lease alive for a while, and revokes or abandons it.
class Workloads::LeaseWorkload final : public Client {
 public:
  using Client::Client;

  void step() override {
    scheduler_.sleep(dice_.between(10ms, 500ms));
    const std::int64_t id = std::ssize(history_.leases) + 1;
    LeaseLog& lease = history_.leases[id];
    if (!grant(id, lease)) return;
    const Duration ttl = lease.promises.back().ttl;
    for (int left = dice_.between(0, longest_life_); left > 0; --left) {
      if (left % 3 == 0) attach(id, lease);
      scheduler_.sleep(dice_.between(ttl / 20, dice_.one_in(6) ? ttl : ttl / 3));
      renew(id, lease);
      if (lease.reported_missing == MonoTime::max()) continue;
      cluster_.trace.reach("lease expired");
      return ask_every_member(id, lease);
    }
    attach(id, lease);
    if (dice_.one_in(2)) revoke(id, lease);
  }

 private:
  template <class T>
  Result<T> call(const char* verb, std::int64_t id, const Cluster::Call<T>& request) {
    Host& host = next_host();
    note("-> " + host.name + ": " + verb + " lease " + std::to_string(id));
    Result<T> result = cluster_.call<T>(Connection(host), any_timeout(), request);
    note("<- " + host.name + ": " + (result ? "ok" : result.error().message));
    return result;
  }

  bool grant(std::int64_t id, LeaseLog& lease) {
    const MonoTime sent = scheduler_.now();
    const auto granted =
        call<server::ApplyResponse>("grant", id, [&](server::Server& s, auto done) {
          s.leases().grant(id, dice_.between(1, 4), std::move(done));
        });
    if (!granted) return false;
    const auto seconds = std::get<server::LeaseGrantResult>(granted->result).ttl_seconds;
    lease.promises.push_back({sent, std::chrono::seconds(seconds)});
    return true;
  }

  /// Half of the keys are outside the range that other clients overwrite.
  void attach(std::int64_t id, LeaseLog& lease) {
    Step put = any_put(dice_.one_in(2) ? any_key() : key(50 + static_cast<int>(id % 8)));
    put.lease = id;
    Host& host = next_host();
    const auto response = kv_.send(host, {.success = {put}}, any_timeout());
    if (!response && mvcc::errors::is(response.error(), mvcc::errors::lease_not_found())) {
      report_missing(lease);
    }
  }

  void renew(std::int64_t id, LeaseLog& lease) {
    const MonoTime sent = scheduler_.now();
    const auto ttl = call<std::int64_t>(
        "renew", id, [&](server::Server& s, auto done) { s.leases().renew(id, std::move(done)); });
    if (ttl && *ttl > 0) lease.promises.push_back({sent, std::chrono::seconds(*ttl)});
    if (ttl && *ttl <= 0) report_missing(lease);
  }

  void revoke(std::int64_t id, LeaseLog& lease) {
    lease.revoke_sent = scheduler_.now();
    const auto revoked = call<server::ApplyResponse>(
        "revoke", id,
        [&](server::Server& s, auto done) { s.leases().revoke(id, std::move(done)); });
    if (!revoked) return;
    lease.revoked_at = revoked->revision;
    lease.revoke_acknowledged = scheduler_.now();
    ask_every_member(id, lease);
  }

  /// Renews or looks up a lease that has ended, through all members at once.
  void ask_every_member(std::int64_t id, LeaseLog& lease) {
    scheduler_.sleep(1us);
    const auto found_alive = [&lease, sent = scheduler_.now()] {
      lease.last_confirmed = std::max(lease.last_confirmed, sent);
    };
    for (Host& host : cluster_.hosts()) {
      if (!accepts_clients(host) || host.paused()) continue;
      note("-> " + host.name + ": is lease " + std::to_string(id) + " alive");
      host.process()->call([&, &leases = host.server()->leases()] {
        leases.renew(id, [found_alive](const Result<std::int64_t>& ttl) {
          if (ttl && *ttl > 0) found_alive();
        });
        leases.time_to_live(id, false, [found_alive](const Result<lease::LeaseInfo>& info) {
          if (info && !info->expired) found_alive();
        });
      });
    }
  }

  void report_missing(LeaseLog& lease) {
    note("the lease is gone");
    lease.reported_missing = std::min(lease.reported_missing, scheduler_.now());
  }

  const int longest_life_ = dice_.one_of({1, 12, 12});  ///< in renewals
};

/// Keeps one watch open, and resumes it on another member when the stream ends or after a while.
class Workloads::WatchWorkload final : public Client {
 public:
  using Client::Client;

  bool writes() const override { return false; }
  bool has_reached(std::int64_t revision) const override {
    return log_ != nullptr && log_->complete_through >= revision;
  }

  void step() override {
    if (log_ == nullptr) begin_log(2);
    const Connection connection(next_host());
    Host& host = connection.host();
    // The stream requires a leader, so the API rejects it on a member that has none.
    if (host.paused() || host.server()->maintenance().status().leader == raft::kNoNode) {
      return scheduler_.sleep(100ms);
    }
    const std::int64_t start = log_->complete_through + 1;
    note("-> " + host.name + ": watch from revision " + std::to_string(start));
    if (!log_->events.empty()) cluster_.trace.reach("watch resumed");
    const auto subscription = host.process()->subscribe(
        {.key = log_->key, .range_end = log_->range_end, .start_revision = start}, queue_limit_);
    const int leader_losses = host.process()->leader_losses();
    const MonoTime leave = scheduler_.now() + dice_.between(200ms, 5s);
    const bool passive = configuration_.uses(Fault::kPassiveClients);
    do {
      scheduler_.sleep(dice_.between(1ms, 300ms));
    } while (is_usable(connection) && host.process()->leader_losses() == leader_losses &&
             (host.paused() || receive(*subscription.lock())) &&
             (scheduler_.now() < leave || (passive && host.has_disk_fault())));
    if (connection.open()) host.process()->unsubscribe(subscription);
  }

 private:
  void begin_log(std::int64_t first_revision) {
    const Step range = dice_.one_in(2) ? any_range(Step::Kind::kRange)
                                       : Step{.key = kFirstKey, .range_end = kEndOfKeys};
    log_ = &history_.watches.emplace_back(
        WatchLog{range.key, range.range_end, first_revision, first_revision - 1});
  }

  /// Returns false if the member cancelled the watch.
  bool receive(Subscription& subscription) {
    if (subscription.queue->size() >= queue_limit_) cluster_.trace.reach("watch queue full");
    const bool progress_first = dice_.one_in(2);
    if (progress_first) subscription.stream->request_progress();
    while (const auto response = subscription.queue->take()) {
      if (!response->cancel_reason.empty()) return false;
      if (response->canceled) return restart_after_compaction(response->compact_revision);
      if (response->created) continue;
      for (const mvcc::Event& event : response->events) log_->events.push_back(to_record(event.kv));
      const std::int64_t through =
          response->events.empty() ? response->revision : log_->events.back().mod_revision;
      if (through > log_->complete_through && cluster_.trace.enabled()) {
        note("<- " + std::to_string(response->events.size()) + " events, through revision " +
             std::to_string(through));
      }
      log_->complete_through = std::max(log_->complete_through, through);
    }
    if (!progress_first) subscription.stream->request_progress();
    return true;
  }

  bool restart_after_compaction(std::int64_t compacted) {
    cluster_.trace.reach("watch cancelled by compaction");
    note("<- cancelled by the compaction at revision " + std::to_string(compacted));
    if (compacted < log_->first_revision || compacted > history_.compaction_sent) {
      cluster_.trace.fail("watch", name() + " was cancelled with compact revision " +
                                       std::to_string(compacted) + ", which cannot affect it");
    }
    begin_log(compacted + 1);
    return false;
  }

  const std::size_t queue_limit_ = dice_.one_of({2, 8, 128});
  WatchLog* log_ = nullptr;
};

Workloads::Workloads(Cluster& cluster) {
  const Configuration& configuration = cluster.configuration;
  for (int i = 1; i <= configuration.kv_clients; ++i) {
    clients_.push_back(std::make_unique<KvWorkload>(cluster, "c" + std::to_string(i)));
  }
  for (int i = 1; i <= configuration.lease_clients; ++i) {
    clients_.push_back(std::make_unique<LeaseWorkload>(cluster, "l" + std::to_string(i)));
  }
  for (int i = 1; i <= configuration.watch_clients; ++i) {
    clients_.push_back(std::make_unique<WatchWorkload>(cluster, "w" + std::to_string(i)));
  }
  for (const auto& client : clients_) {
    fibers_.push_back(cluster.scheduler.spawn([&client = *client] {
      for (;;) client.step();
    }));
  }
  if (configuration.uses(Fault::kPassiveClients) && configuration.watch_clients > 0) {
    cluster.trace.count_fault(Fault::kPassiveClients, "clients");
  }
}

Workloads::~Workloads() = default;

std::string Workloads::client_behind(std::int64_t revision) const {
  for (std::size_t i = 0; i < clients_.size(); ++i) {
    if (fibers_[i] && !clients_[i]->has_reached(revision)) return clients_[i]->name();
  }
  return {};
}

void Workloads::stop_writers() {
  for (std::size_t i = 0; i < clients_.size(); ++i) {
    if (clients_[i]->writes()) fibers_[i].reset();
  }
}

}  // namespace truss::simulator
