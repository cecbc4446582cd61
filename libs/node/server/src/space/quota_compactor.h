#pragma once

#include <cstdint>
#include <optional>
#include <set>

#include "space/disk_alarm.h"
#include "space/quota_policy.h"
#include "space/space_reclaimer.h"
#include "truss/mvcc/store.h"
#include "truss/recovery/peer_rpc_service.h"

namespace truss::server {

/// With `--auto-disarm`, frees space during a quota alarm: it shrinks the database file, and
/// compacts the history of a Kubernetes cluster as quota_policy.h decides. DiskAlarm then clears
/// the alarm.
///
/// Invariants:
/// - A compaction is an ordinary entry, so every member applies it, including etcd.
/// - The history is measured only after a linearizable read, so an alarm that this member sees
///   only because it lags causes no compaction.
/// - Nothing is stored. After a restart or an election, the responsible member starts over, and
///   an estimate that was too low leads to another compaction.
///
/// Executor: space.
class QuotaCompactor {
 public:
  struct Dependencies {
    ThisMember& member;
    Executor& executor;
    Proposer& proposer;
    PeerRpcService& peer_rpc;
    const DiskAlarm& alarm;
    const Quota& quota;
    mvcc::Backend& backend;
    mvcc::Store& store;
    SpaceReclaimer& reclaimer;
  };
  /// Also starts to tell other members whether this member has slow watchers.
  explicit QuotaCompactor(Dependencies dependencies);

  /// Takes the next step. It should be called about once a second.
  void review();

 private:
  /// What this member has learned since the database became too large.
  struct Attempt {
    std::optional<mvcc::HistorySizes> history{};
    MonoTime measured_at{};
    std::optional<MonoTime> waiting_since{};
    std::set<raft::NodeId> current_peers{};  ///< the peers that last reported no slow watcher
    bool defragmented = false;               ///< a defragmentation was forced during this attempt
    bool reported = false;                   ///< the log says why nothing is compacted
  };

  void reclaim_space();
  void drop_outdated_history();
  QuotaState observe() const;
  bool watchers_are_current() const;
  void measure();
  void continue_scan();
  void report_live_data(const QuotaState& state);
  void query_peers();
  void compact(const QuotaState& state);

  const Dependencies p_;
  ThisMember& member_;
  Attempt attempt_;
  bool pending_ = false;  ///< A measurement, a defragmentation or a proposal is in progress.
  std::optional<mvcc::HistoryScan> scan_;
  std::set<raft::NodeId> asked_peers_;  ///< the peers whose response is outstanding
  /// The compact revision for which this alarm has last expedited compaction and shrinking.
  std::optional<std::int64_t> expedited_revision_;
};

}  // namespace truss::server
