#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "space/disk_alarm.h"
#include "space/quota_policy.h"
#include "space/quota_shrinker.h"
#include "truss/mvcc/store.h"
#include "truss/recovery/peer_rpc_service.h"

namespace truss::server {

/// With `--auto-disarm`, frees space during a quota alarm: it compacts the history of a Kubernetes
/// cluster as quota_policy.h decides, and has QuotaShrinker shrink the file. DiskAlarm then clears
/// the alarm.
///
/// Invariants:
/// - A compaction is an ordinary entry, so every member applies it, including etcd.
/// - A compaction is proposed only after every running member with a quota alarm has reported that
///   it can then clear that alarm. Each member judges its own file, disk and quota.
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
    Quota& quota;
    mvcc::Backend& backend;
    mvcc::Store& store;
  };
  /// Also tells `quota` whether the file will be shrunk, and starts to respond to the peers.
  explicit QuotaCompactor(Dependencies dependencies);

  /// Takes the next step. It should be called about once a second.
  void review();

 private:
  /// A peer's response to query_peers().
  struct PeerReport {
    bool watchers_are_current = false;
    bool can_end_alarm = false;
  };
  /// What this member has learned since the database became too large or was last compacted.
  struct Attempt {
    std::optional<mvcc::HistorySizes> history{};
    MonoTime measured_at{};
    std::optional<MonoTime> waiting_since{};
    std::map<raft::NodeId, PeerReport> peers{};
    bool defragmented = false;
    QuotaStep reported = QuotaStep::kNothing;  ///< the last reason for not compacting in the log
  };

  bool auto_defrag() const { return member_.config.auto_defrag_bytes > 0; }
  std::string answer_peer() const;
  void drop_outdated_findings();
  QuotaState observe() const;
  PeerReport report_of(raft::NodeId peer) const;
  bool watchers_are_current() const;
  bool peers_disarm() const;
  void measure();
  void continue_scan();
  void report(QuotaStep step, const QuotaState& state);
  void query_peers();
  void compact(const QuotaState& state);

  const Dependencies p_;
  ThisMember& member_;
  QuotaShrinker shrinker_;
  Attempt attempt_;
  std::int64_t compact_revision_ = 0;       ///< of the store at the previous review
  std::atomic<bool> can_end_alarm_{false};  ///< The thread that responds to peers reads it.
  bool pending_ = false;                    ///< A measurement or a proposal is in progress.
  std::optional<mvcc::HistoryScan> scan_;
  std::set<raft::NodeId> asked_peers_;  ///< the peers whose response is outstanding
};

}  // namespace truss::server
