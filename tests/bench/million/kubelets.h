#pragma once

#include <utility>

#include "objects.h"
#include "truss/measure/histogram.h"

namespace truss::million {

/// Simulates the kubelets, which renew their leases in a fixed random order and at a fixed rate,
/// even if the store cannot keep up. Latency is measured from the time at which a renewal was
/// scheduled. Thread: the network thread.
class Kubelets {
 public:
  struct Stats {
    measure::Histogram times;
    std::uint64_t failed = 0;
  };
  Kubelets(std::vector<FailoverChannel>& connections, Executor& thread, Clock& clock,
           Revisions listed);

  /// Sets the number of renewals per second; 0 stops them. With `churn`, the kubelets also update
  /// their Node objects, change pods and write events.
  void set_rate(std::uint64_t per_second, bool churn);
  Stats take_stats() { return std::exchange(stats_, {}); }
  bool idle() const { return in_flight_ == 0; }
  const Revisions& acknowledged() const { return revisions_; }
  /// Returns the number of renewals that found a lease older than an acknowledged write to it.
  std::uint64_t lost() const { return lost_; }

 private:
  void tick();
  void renew(std::size_t node, MonoTime due);
  void renewed(std::size_t node, ByteView response);
  void change(const Kind& kind, std::size_t node);
  FailoverChannel& connection_of(std::size_t node) {
    return connections_[node % connections_.size()];
  }

  std::vector<FailoverChannel>& connections_;
  Executor& thread_;
  Clock& clock_;
  Revisions revisions_;
  std::vector<std::size_t> order_;
  Stats stats_;
  Duration interval_{};
  MonoTime due_{};
  bool churn_ = false;
  std::uint64_t sent_ = 0;
  std::uint64_t lost_ = 0;
  std::size_t in_flight_ = 0;
};

}  // namespace truss::million
