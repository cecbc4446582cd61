#pragma once

#include <utility>

#include "objects.h"
#include "truss/measure/histogram.h"

namespace truss::million {

/// Renews the nodes' leases in a fixed random order at a fixed rate, whether the store keeps up or
/// not; a renewal's time counts from when it was due. Lives on: the net thread.
class Kubelets {
 public:
  struct Tally {
    measure::Histogram times;
    std::uint64_t failed = 0;
  };
  Kubelets(std::vector<Line>& lines, Executor& thread, Clock& clock, Revisions listed);

  /// From now on; 0 stops. `churn`: nodes report their status, pods change and events come as well.
  void set_rate(std::uint64_t per_second, bool churn);
  Tally take_tally() { return std::exchange(tally_, {}); }
  bool idle() const { return in_flight_ == 0; }
  const Revisions& acknowledged() const { return revisions_; }
  /// Renewals that found a lease older than an acknowledged one.
  std::uint64_t lost() const { return lost_; }

 private:
  void tick();
  void renew(std::size_t node, MonoTime due);
  void renewed(std::size_t node, ByteView answer);
  void change(const Kind& kind, std::size_t node);
  Line& line_of(std::size_t node) { return lines_[node % lines_.size()]; }

  std::vector<Line>& lines_;
  Executor& thread_;
  Clock& clock_;
  Revisions revisions_;
  std::vector<std::size_t> order_;
  Tally tally_;
  Duration gap_{};
  MonoTime due_{};
  bool churn_ = false;
  std::uint64_t sent_ = 0;
  std::uint64_t lost_ = 0;
  std::size_t in_flight_ = 0;
};

}  // namespace truss::million
