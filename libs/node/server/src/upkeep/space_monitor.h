#pragma once

#include <cstdint>
#include <string>

#include "members/version_poll.h"
#include "serve/proposer.h"
#include "truss/server/disk_reserve.h"

namespace truss::server {

/// Keeps the member alive on a full disk, and ends its NOSPACE alarm when space is back.
///
/// A member that lives on its reserve refuses the puts that come through it. If the other voters
/// with space are a majority, they go on without it: it hands the lead over, and takes no more
/// entries once half of the reserve is gone. If not, it raises NOSPACE, so that the reserve is left
/// for deletions and compactions.
///
/// Invariant: only what enters the log, and when, depends on this disk; never how it is applied.
/// Lives on: an executor of its own, since a disk may hang; start() on any thread.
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
  /// Whether there is anything for it to do.
  static bool wanted(const ThisMember& member);
  explicit SpaceMonitor(Parts parts);

  void start();

 private:
  /// From kFull on: how much of the reserve is gone.
  enum class Want : std::uint8_t { kNone, kLow, kFull, kHalfSpent, kSpent };
  struct Disk {
    Want want = Want::kNone;
    std::string dir{};
    std::uint64_t free_bytes = 0;
    std::uint64_t reserve_bytes = 0;
  };

  void look();
  Disk examine(const std::string& dir);
  std::uint64_t reserve_on(const DiskRoom& room) const;
  Want want_of(const DiskRoom& room, std::uint64_t reserve) const;
  void publish(const Disk& disk);
  void pause_appends(bool paused);
  void shrink_db(MonoTime now);
  void consult();
  void decide(const std::vector<Member>& voters, const PolledVersions& answers);
  bool alarm_is_on() const;
  bool well_below_quota() const;
  void raise_alarm();
  void end_alarm();

  const Parts p_;
  ThisMember& member_;
  const std::string mark_;  ///< there while the alarm is the disk's, not the quota's or a client's
  bool marked_;
  Want want_ = Want::kNone;
  bool dispensable_ = false;  ///< a majority with space is there without this member
  bool busy_ = false;         ///< a question or proposal is under way
  MonoTime next_consultation_;
  MonoTime next_shrink_;
  std::uint64_t in_use_at_shrink_ = 0;
};

}  // namespace truss::server
