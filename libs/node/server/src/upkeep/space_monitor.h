#pragma once

#include <cstdint>
#include <string>

#include "members/version_poll.h"
#include "serve/proposer.h"
#include "truss/server/disk_reserve.h"

namespace truss::server {

/// Keeps the member running on a full disk, and clears its NOSPACE alarm when space is available
/// again.
///
/// A member that has only its reserve left rejects the puts that it receives. If the other voters
/// with free space form a majority, they continue without it: it transfers leadership, and stops
/// accepting entries once half of the reserve is used. Otherwise it raises NOSPACE, which leaves
/// the reserve for deletes and compactions.
///
/// Invariant: the state of this disk affects only what enters the log and when, never how an entry
/// is applied.
/// Lives on: its own executor, because a disk may hang. start() may be called on any thread.
class SpaceMonitor {
 public:
  struct Parts {
    ThisMember& member;
    Executor& executor;
    RaftLoop& raft;
    Proposer& proposer;
    const Alarms& alarms;
    const Quota& quota;
    mvcc::Backend& backend;
  };
  /// Whether the configuration gives the monitor anything to do.
  static bool is_needed(const ThisMember& member);
  explicit SpaceMonitor(Parts parts);

  void start();

 private:
  /// How short of space a disk is. The values after kFull say how much of the reserve is used.
  enum class Shortage : std::uint8_t { kNone, kLow, kFull, kHalfSpent, kSpent };
  struct Disk {
    Shortage shortage = Shortage::kNone;
    std::string dir{};
    std::uint64_t free_bytes = 0;
    std::uint64_t reserve_bytes = 0;
  };

  void poll();
  Disk examine(const std::string& dir);
  std::uint64_t reserve_on(const DiskUsage& usage) const;
  Shortage shortage_of(const DiskUsage& usage, std::uint64_t reserve) const;
  void publish(const Disk& disk);
  void pause_appends(bool paused);
  void shrink_db(MonoTime now);
  void review_alarm();
  void decide(const std::vector<Member>& voters, const PolledVersions& answers);
  bool alarm_is_on() const;
  bool well_below_quota() const;
  void raise_alarm();
  void end_alarm();

  const Parts p_;
  ThisMember& member_;
  /// Path of a marker file that exists while a full disk, not the quota or a client, is the alarm's
  /// cause.
  const std::string mark_;
  bool marked_;
  Shortage shortage_ = Shortage::kNone;
  bool dispensable_ = false;  ///< the other voters with free space form a majority
  bool busy_ = false;         ///< a query or proposal is in flight
  MonoTime next_peer_poll_;
  MonoTime next_shrink_;
  std::uint64_t in_use_at_shrink_ = 0;
};

}  // namespace truss::server
