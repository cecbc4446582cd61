#pragma once

#include <memory>
#include <string>

#include "configuration.h"
#include "disk.h"
#include "member_process.h"
#include "trace.h"

namespace truss::simulator {

/// How a resource delays the threads that use it.
struct Stall {
  int stuck = 0;  ///< the number of active faults that block the threads completely
  Duration latency{};
};

/// One machine: a disk, a clock, and a supervisor that restarts the member whenever it exits. An
/// exit that no fault explains fails the run.
class Host {
 public:
  Host(Cluster& cluster, const std::string& host_name, const Site& site);
  ~Host();

  /// Returns null while the member is down.
  MemberProcess* process() const {
    return process_ && process_->alive() ? process_.get() : nullptr;
  }
  server::Server* server() const { return process_ ? process_->server() : nullptr; }
  bool serving() const { return process_ && process_->serving(); }
  bool paused() const { return cpu.stuck > 0; }
  bool has_disk_fault() const { return wal.stuck > 0 || database.stuck > 0 || disk.is_full(); }
  /// A member needs its disk reserve, which it allocates at its first start.
  bool survives_full_disk() const { return has_reserve && config.disk_reserve_bytes != 0; }
  bool is_damaged() const { return corrupt || wal_corrupt || lost_data; }
  bool has_file(const std::string& path) { return exists(*disk.files().clone(), path); }
  /// Counts the member's starts.
  int incarnation() const { return incarnation_; }
  const std::string& last_error() const { return last_error_; }

  /// Kills the member and waits until it is gone. Must be called from a fiber of the simulator.
  void kill();
  /// Makes the power fail at the moment when the current process ends.
  void lose_power_at_exit() { power_fails_ = true; }
  /// Lets the current process fail, because it was given an I/O error or a full disk.
  void excuse_exit() { exit_excused_ = true; }

  const std::string name;
  const std::string url;  ///< the peer URL
  server::Config config;
  bool rejoin = false;  ///< whether the member is started with --rejoin
  Dice dice;
  TraceLogger logger;
  Disk disk;
  Stall cpu;
  Stall wal;
  Stall database;
  Stall apply;
  Duration clock_offset{};

  int held_down = 0;     ///< the supervisor starts the member only while this is 0
  bool leaving = false;  ///< the administrator removes the member, or has removed it
  bool has_served = false;
  bool has_reserve = false;      ///< the member had served when its disk filled
  bool broken_for_good = false;  ///< the host has a lasting fault
  bool corrupt = false;          ///< a fault has changed the member's files
  bool wal_corrupt = false;      ///< the same for the WAL, which is no excuse for an exit
  bool lost_data = false;        ///< the data directory was wiped or replaced by an older copy
  bool on_older_copy = false;
  bool in_minority = false;  ///< the host is or was a target of corruption or data loss
  bool must_vote = false;    ///< the member was a voter when it lost its data
  int failures_in_a_row = 0;

 private:
  void supervise();
  void reap();
  void check_durability();
  void check_checkpoint();
  bool may_fail() const;

  Cluster& cluster_;
  std::unique_ptr<MemberProcess> process_;
  int incarnation_ = 0;
  bool power_fails_ = false;
  bool exit_excused_ = false;
  std::string last_error_;
  std::unique_ptr<Fiber> supervisor_;
};

/// A client's connection to the process that runs on a host at this moment.
class Connection {
 public:
  explicit Connection(Host& host) : host_(&host), incarnation_(host.incarnation()) {}

  Host& host() const { return *host_; }
  bool open() const { return host_->incarnation() == incarnation_ && host_->serving(); }
  /// Requires open().
  server::Server& server() const { return *host_->server(); }

 private:
  Host* host_;
  int incarnation_;
};

}  // namespace truss::simulator
