#pragma once

#include <cstdint>
#include <vector>

#include "divergence/corruption.h"
#include "serve/maintenance_requests.h"
#include "upkeep/divergence_monitor.h"

namespace truss::server {

/// On the leader, compares the members' hashes, and raises the CORRUPT alarm if they cannot come
/// from one history. That alarm blocks all reads and writes. Each check does nothing on another
/// member, or while the same check is in progress.
///
/// Lives on: upkeep executor.
class CorruptionMonitor {
 public:
  CorruptionMonitor(ThisMember& member, Executor& executor, Proposer& proposer,
                    MaintenanceRequests& maintenance, const mvcc::Store& store,
                    DivergenceMonitor& divergence)
      : member_(member),
        executor_(executor),
        proposer_(proposer),
        maintenance_(maintenance),
        store_(store),
        divergence_(divergence) {}

  /// Compares the hashes of all data. Source: etcdserver/corrupt.go, PeriodicCheck.
  void check_data();
  /// Compares the hashes that the members computed during recent compactions, which reads no data.
  /// Source: etcdserver/corrupt.go, CompactHashCheck.
  void check_compactions();
  /// Repeats check_data() if it has failed, or was due while there was no leader.
  void retry();

 private:
  using Comparison = void (CorruptionMonitor::*)(const mvcc::HashKv& own,
                                                 const std::vector<PeerHash>& others);

  bool may_check() const { return member_.status.is_leader && !member_.stopping; }
  void query_others(const mvcc::HashKv& own, Comparison compare, DecisiveHash decisive);
  void look_again(const mvcc::HashKv& before, const std::vector<PeerHash>& others);
  void compare_data(const mvcc::HashKv& before, const mvcc::HashKv& after,
                    const std::vector<PeerHash>& others);
  void raise_alarm(raft::NodeId member);
  void give_up(const Error& why);
  void request_next_compaction();
  void compare_compaction(const mvcc::HashKv& own, const std::vector<PeerHash>& others);

  ThisMember& member_;
  Executor& executor_;
  Proposer& proposer_;
  MaintenanceRequests& maintenance_;
  const mvcc::Store& store_;
  DivergenceMonitor& divergence_;  ///< finds the keys
  bool checking_data_ = false;
  bool data_check_due_ = false;
  int failures_ = 0;  ///< of consecutive data checks
  bool checking_compactions_ = false;
  std::vector<mvcc::HashKv> left_;  ///< compactions still to compare, oldest first
  std::int64_t checked_ = 0;        ///< every member agreed at this revision
  std::int64_t newest_ = 0;         ///< the newest compaction in the current check
  std::int64_t reported_ = 0;       ///< the value of `newest_` when a check was last logged
};

}  // namespace truss::server
