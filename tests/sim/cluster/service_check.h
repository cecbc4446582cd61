#pragma once

#include <map>
#include <string>

#include "kv_client.h"

namespace truss::simulator {

/// The clients of a run without faults. Each client knows one member and never retries. The run
/// fails if a request fails or times out, a lease is lost, or a member stops serving.
///
/// The object must outlive the members' processes, which hold its callbacks.
class ServiceCheck {
 public:
  ServiceCheck(Cluster& cluster, const Load& load)
      : cluster_(cluster), load_(load), dice_(cluster.dice("load")) {}

  /// Sends the load and waits for all responses. All members must be serving. Call it on a fiber.
  void run();

 private:
  struct PendingRequest {
    MonoTime sent;
    const Host* host;
    const char* what;
  };

  void send_light_load(Host& host);
  void send_steady_puts(Host& host);
  void send_bursts(Host& host);
  void compact_once(Host& host);
  void put(KvClient& client, Host& host, int bytes, const char* what);
  std::string any_key();

  void keep_leases_alive(Host& host);
  void grant(Host& host, std::int64_t id);
  void renew(Host& host, std::int64_t id);
  void report_lost(const Host& host, std::int64_t id, const char* how);

  /// Registers a request, and returns the number to pass to finish().
  std::uint64_t begin(const Host& host, const char* what);
  /// Returns whether the request succeeded.
  template <class T>
  bool finish(std::uint64_t request, const Result<T>& result);
  void report(const PendingRequest& request, const std::string& outcome);
  void watch_members();
  bool is_sending() const { return cluster_.scheduler.now() < end_; }

  Cluster& cluster_;
  const Load load_;
  Dice dice_;
  MonoTime end_{};
  KvClient steady_{cluster_, "steady"};
  KvClient bursty_{cluster_, "bursty"};
  std::map<std::uint64_t, PendingRequest> pending_;
  std::uint64_t requests_ = 0;
  std::map<std::int64_t, MonoTime> confirmed_;  ///< the last response for each granted lease
};

}  // namespace truss::simulator
