#pragma once

#include <functional>
#include <map>
#include <memory>

#include "cluster.h"

namespace truss::simulator {

/// Injects the faults that the configuration selects. All functions must be called from a fiber.
class Faults {
 public:
  explicit Faults(Cluster& cluster) : cluster_(cluster), dice_(cluster.dice("faults")) {}

  /// Injects overlapping faults for the length of the fault phase, and then ends them.
  void run_fault_phase();
  /// Gives a minority of the voters faults that last until heal(). Returns false if the cluster has
  /// no minority or the configuration has no lasting fault.
  bool break_minority();
  /// Slows down the apply loops of random members, until `done` or for the length of a fault phase.
  void delay_applies_until(const Scheduler::Condition& done);
  /// Ends all active faults. Corrupt files and lost data stay as they are.
  void heal();
  /// Whether the files of half or more of the voters were corrupted, so that the last good copy of
  /// a record may be gone.
  bool beyond_redundancy() const { return beyond_redundancy_; }

 private:
  /// Ends a fault. It is empty for a fault that has no duration.
  using Undo = std::function<void()>;

  std::optional<Fault> draw(Timing timing);
  Host& any_target();
  Undo inject(Fault fault, Host& host);
  Undo apply(Fault fault, Host& host);

  Undo keep_down(Host& host);
  Undo crash(Host& host, bool power_fails);
  Undo fail_power_everywhere();
  Undo pause_everywhere();
  Undo slow_down(Stall& stall, Duration longest);
  Undo break_links(const std::vector<Host*>& from, const std::vector<Host*>& to, int Link::*fault);
  Undo break_both_ways(const std::vector<Host*>& side, const std::vector<Host*>& other_side,
                       int Link::*fault);
  std::vector<Host*> all_except(const std::vector<Host*>& hosts);
  Undo partition(Host& host);
  Undo fill_disk(Host& host, bool restart);
  void arm_crash(Host& host, bool power_fails, int crashes);
  void arm_io_error(Host& host);
  void arm_bad_write(Host& host, bool misdirected);
  bool may_damage(Host& host, Fault fault);
  Undo corrupt(Host& host, Disk::Part part);
  Undo lose_data(Host& host, Fault fault);

  Cluster& cluster_;
  Dice dice_;
  std::multimap<MonoTime, Undo> active_;  ///< by the time at which each fault ends
  std::map<std::string, std::unique_ptr<testing::SimFileSystem>> copies_;
  bool beyond_redundancy_ = false;
};

}  // namespace truss::simulator
