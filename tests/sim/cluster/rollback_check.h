#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "cluster.h"
#include "kv_client.h"

namespace truss::simulator {

/// Rolls volumes back so that the cluster loses acknowledged writes, and lets the only member with
/// those writes return. The majority must keep its data and its service, and the loss must be
/// reported. The loss breaks the other guarantees, so this check comes last and turns the other
/// checks off. run() blocks the calling fiber.
class RollbackCheck {
 public:
  /// `check_history` runs just before the rollback, while all members are down.
  RollbackCheck(Cluster& cluster, std::function<void()> check_history)
      : cluster_(cluster),
        check_history_(std::move(check_history)),
        dice_(cluster.dice("rollback")) {}

  /// Does nothing unless the cluster has a leader, three or more voters and no damaged member.
  void run();

 private:
  /// Returns whether writes were lost that only `holder` still has. `holder` then stays down.
  bool lose_writes(Host& holder, const std::vector<Host*>& others);
  bool serves_during_return(Host& holder, const std::vector<Host*>& others);
  void move_leader(Host& target);
  bool has_majority_key(Host& host);
  /// Returns the number of acknowledged puts.
  int write(int count, const std::string& key = "k98");
  bool is_reported(Host& holder, const std::vector<Host*>& others);

  Cluster& cluster_;
  const std::function<void()> check_history_;
  Dice dice_;
  KvClient client_{cluster_, "rollback"};
  raft::SnapshotMark last_write_{};  ///< the last entry that the holder committed
  const Host* returned_ = nullptr;   ///< this member gets no more writes
};

}  // namespace truss::simulator
