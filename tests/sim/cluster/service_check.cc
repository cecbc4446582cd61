#include "service_check.h"

#include <algorithm>

#include "truss/common/coding.h"

namespace truss::simulator {
namespace {

/// The default timeout of etcdctl.
constexpr Duration kClientTimeout = 5s;
constexpr Duration kLeaseTtl = 5s;
/// etcd's Go client looks this often for leases to renew. It repeats a renewal that has no
/// response.
constexpr Duration kRenewalScanInterval = 500ms;
constexpr int kGrantsPerScan = 1500;
constexpr int kLoadKeys = 8;

}  // namespace

void ServiceCheck::run() {
  Scheduler& scheduler = cluster_.scheduler;
  end_ = scheduler.now() + load_.duration;
  const auto watcher = scheduler.spawn([this] { watch_members(); });
  const std::vector<Host*> voters = cluster_.voters();
  std::vector<std::unique_ptr<Fiber>> clients;
  const auto spawn = [&](auto client, Host* host) {
    clients.push_back(scheduler.spawn([this, client, host] { (this->*client)(*host); }));
  };
  for (Host* host : voters) spawn(&ServiceCheck::send_light_load, host);
  for (const auto client : {&ServiceCheck::send_steady_puts, &ServiceCheck::send_bursts,
                            &ServiceCheck::compact_once, &ServiceCheck::keep_leases_alive}) {
    spawn(client, dice_.pick(voters));
  }
  scheduler.poll([&] {
    if (pending_.empty()) return !is_sending();
    const PendingRequest& oldest = pending_.begin()->second;
    if (scheduler.now() - oldest.sent > kClientTimeout) report(oldest, "timed out");
    return false;
  });
}

void ServiceCheck::watch_members() {
  auto& hosts = cluster_.hosts();
  const auto stopped = [&] { return std::ranges::find_if_not(hosts, accepts_clients); };
  cluster_.scheduler.wait([&] { return stopped() != hosts.end(); });
  const Host& host = *stopped();
  const std::string cause =
      host.serving() ? describe(host.server()->maintenance().status().serving) : "it is down";
  cluster_.trace.fail("stopped serving", host.name + " turns clients away: " + cause);
}

// --- Requests ----------------------------------------------------------------------------------

std::uint64_t ServiceCheck::begin(const Host& host, const char* what) {
  pending_[++requests_] = {cluster_.scheduler.now(), &host, what};
  return requests_;
}

template <class T>
bool ServiceCheck::finish(std::uint64_t request, const Result<T>& result) {
  const PendingRequest finished = pending_.extract(request).mapped();
  if (!result) report(finished, "failed: " + result.error().message);
  return result.has_value();
}

void ServiceCheck::report(const PendingRequest& request, const std::string& outcome) {
  if (!accepts_clients(*request.host)) return;  // watch_members() reports the cause.
  cluster_.trace.fail("failed request", std::string(request.what) + " that was sent to " +
                                            request.host->name + " at " + time_text(request.sent) +
                                            " " + outcome);
}

// --- Keys and values ---------------------------------------------------------------------------

std::string ServiceCheck::any_key() {
  return kFirstKey + std::to_string(10 + dice_.below(kLoadKeys));
}

void ServiceCheck::send_light_load(Host& host) {
  KvClient client(cluster_, "light-" + host.name);
  const std::string key = kFirstKey + host.name;
  for (; is_sending(); cluster_.scheduler.sleep(dice_.between(1ms, 200ms))) {
    const bool reads = dice_.one_in(2);
    const Request request{.success = {reads ? Step{.key = key} : client.new_put(key, 200)}};
    const std::uint64_t number = begin(host, reads ? "a get" : "a light client's put");
    finish(number, client.send(host, request, kClientTimeout));
  }
}

void ServiceCheck::put(KvClient& client, Host& host, int bytes, const char* what) {
  client.start_write(host, {.success = {client.new_put(any_key(), bytes)}},
                     [this, number = begin(host, what)](const Result<Response>& response) {
                       finish(number, response);
                     });
}

void ServiceCheck::send_steady_puts(Host& host) {
  while (load_.per_second.count > 0 && is_sending()) {
    put(steady_, host, load_.per_second.bytes, "a steady put");
    cluster_.scheduler.sleep(dice_.between(0s, Duration(2s) / load_.per_second.count));
  }
}

void ServiceCheck::send_bursts(Host& host) {
  cluster_.scheduler.sleep(dice_.between(0s, load_.duration / 2));
  for (; is_sending(); cluster_.scheduler.sleep(load_.duration / 2)) {
    for (int i = 0; i < load_.burst.count; ++i) {
      put(bursty_, host, load_.burst.bytes, "a put of a burst");
    }
  }
}

void ServiceCheck::compact_once(Host& host) {
  cluster_.scheduler.sleep(dice_.between(load_.duration / 4, load_.duration * 3 / 4));
  std::string body;
  PbWriter(body).put_varint(1, cluster_.history.compaction_sent = cluster_.history.acknowledged);
  const Cluster::Call<server::ApplyResponse> compact = [&](server::Server& server, auto done) {
    server.kv().propose(server::Op::kCompaction, body, std::move(done));
  };
  const std::uint64_t number = begin(host, "a compaction");
  finish(number, cluster_.call(Connection(host), kClientTimeout, compact));
}

// --- Leases ------------------------------------------------------------------------------------

void ServiceCheck::keep_leases_alive(Host& host) {
  for (int granted = 0; is_sending() && host.serving();
       cluster_.scheduler.sleep(kRenewalScanInterval)) {
    host.process()->call([&] {
      for (int i = 0; i < kGrantsPerScan && granted < load_.leases; ++i) grant(host, ++granted);
      for (const auto& [id, confirmed] : confirmed_) {
        const Duration age = cluster_.scheduler.now() - confirmed;
        if (age > kLeaseTtl) return report_lost(host, id, "was not confirmed within its TTL");
        if (age > kLeaseTtl / 3) renew(host, id);
      }
    });
  }
}

void ServiceCheck::grant(Host& host, std::int64_t id) {
  host.server()->leases().grant(
      id, kLeaseTtl / 1s, {},
      [this, id, number = begin(host, "a lease grant")](const Result<server::ApplyResponse>& r) {
        if (finish(number, r)) confirmed_[id] = cluster_.scheduler.now();
      },
      {.client = 1});
}

void ServiceCheck::renew(Host& host, std::int64_t id) {
  host.server()->leases().renew(
      id, [this, &host, id, number = begin(host, "a renewal")](const Result<std::int64_t>& ttl) {
        if (!finish(number, ttl)) return;
        if (*ttl <= 0) report_lost(host, id, "no longer exists");
        confirmed_[id] = cluster_.scheduler.now();
      });
}

void ServiceCheck::report_lost(const Host& host, std::int64_t id, const char* how) {
  cluster_.trace.fail("lost lease", "lease " + std::to_string(id) + ", which is renewed through " +
                                        host.name + ", " + how);
}

}  // namespace truss::simulator
