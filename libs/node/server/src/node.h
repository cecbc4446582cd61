#pragma once

#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "apply/apply_loop.h"
#include "consensus/replication/commit_gate.h"
#include "divergence/isolation.h"
#include "repair/database_donor.h"
#include "repair/online_repair.h"
#include "serve/downgrade_requests.h"
#include "serve/lease_requests.h"
#include "serve/maintenance_requests.h"
#include "serve/member_requests.h"
#include "serve/peer_requests.h"
#include "space/space_monitor.h"
#include "start/bootstrap.h"
#include "truss/apply/applied_state.h"
#include "truss/server/server.h"
#include "upkeep/serving_monitor.h"
#include "upkeep/upkeep.h"

namespace truss::server {

/// The server: owns every long-lived object of the member, in start order.
class Node final : public Server {
 public:
  Node(Config config, const Environment& environment);
  ~Node() override;
  Result<> open();
  void stop() override;

  void on_ready(absl::AnyInvocable<void()> ready) override {
    published_.when_notified(std::move(ready));
  }
  void on_leader_lost(std::function<void()> lost) override {
    upkeep_->on_leader_lost(std::move(lost));
  }
  void on_removed(absl::AnyInvocable<void()> gone) override {
    removal_->on_removed(std::move(gone));
  }
  void on_serving_changed(std::function<void(ServingState)> changed) override {
    serving_->on_change(std::move(changed));
  }
  ServingState serving_state() const override { return member_->health.state(); }
  CompatLevel level() const override { return member_->level; }
  const Config& config() const override { return member_->config; }
  raft::Term term() const override { return raft::Term(member_->status.term.load()); }
  raft::NodeId leader_id() const override { return raft::NodeId(member_->status.leader.load()); }
  raft::NodeId member_id() const override { return member_->id; }
  ClusterId cluster_id() const override { return member_->cluster; }

  Kv& kv() const override { return *proposer_; }
  Leases& leases() const override { return *leases_; }
  Cluster& cluster() const override { return *members_; }
  Downgrades& downgrades() const override { return *downgrades_; }
  Maintenance& maintenance() const override { return *maintenance_; }
  PeerRequests& for_peers() const override { return *peers_; }

  mvcc::Store& store() override { return *state_.store; }
  lease::Lessor& lessor() override { return *state_.lessor; }
  const auth::AuthStore& auth_store() const override { return *state_.users; }
  std::shared_ptr<const std::vector<Member>> members() const override { return member_->members(); }

 private:
  enum class Shutdown : std::uint8_t { kGraceful, kCrash };

  Result<> load_storage(const Opened& opened);
  /// Undoes a load_storage() that has failed, and releases the files.
  void close_storage();
  Result<> open_store(const Opened& opened);
  Result<> make_loops(Opened opened);
  void serve_raft_extensions();
  void make_requests();
  void make_upkeep();
  void connect_peers();
  void watch_corruption();
  void watch_space();
  void keep_checkpoint(mvcc::LoadedIndex* loaded);
  /// Stops all executors. Only a graceful shutdown also commits and closes the files.
  void shut_down(Shutdown how);

  Config configured_;  ///< until open()
  const Environment env_;

  std::unique_ptr<Executor> raft_executor_;
  std::unique_ptr<Executor> wal_executor_;
  std::unique_ptr<Executor> wal_allocator_;
  std::unique_ptr<Executor> apply_executor_;
  std::unique_ptr<Executor> response_executor_;
  std::unique_ptr<Executor> backend_executor_;
  std::unique_ptr<Executor> watch_executor_;
  std::unique_ptr<Executor> upkeep_executor_;
  std::unique_ptr<Executor> maintenance_executor_;
  std::unique_ptr<Executor> snapshot_executor_;
  std::unique_ptr<Executor> serving_executor_;
  std::unique_ptr<Executor> checkpoint_executor_;
  std::unique_ptr<Executor> space_executor_;  ///< null without `space_`

  PeerRpcService peer_rpc_{env_.for_recovery()};
  Waiters waiters_;
  Notification published_;
  std::unique_ptr<ThisMember> member_;
  std::unique_ptr<Removal> removal_;

  AppliedState state_;
  std::unique_ptr<Isolation> isolation_;
  std::unique_ptr<mvcc::CheckpointWriter> checkpoint_writer_;

  std::unique_ptr<WalThread> wal_;
  std::unique_ptr<CommitGate> commit_gate_;
  std::unique_ptr<RaftLoop> raft_;
  std::unique_ptr<Snapshots> snapshots_;

  std::unique_ptr<Proposer> proposer_;
  std::unique_ptr<LeaseRequests> leases_;
  std::unique_ptr<MemberRequests> members_;
  std::unique_ptr<DowngradeRequests> downgrades_;
  std::unique_ptr<MaintenanceRequests> maintenance_;
  std::unique_ptr<SlotRequests> slots_;
  std::unique_ptr<PeerRequests> peers_;

  std::unique_ptr<Upkeep> upkeep_;
  std::unique_ptr<ServingMonitor> serving_;
  std::unique_ptr<SpaceMonitor> space_;  ///< null: not wanted
  std::unique_ptr<ApplyLoop> apply_;
  DatabaseDonor donor_{peer_rpc_, env_, configured_.dir()};
  std::unique_ptr<OnlineRepair> online_repair_;

  std::mutex stop_mutex_;  // one stop at a time
  bool stopped_ = false;
};

}  // namespace truss::server
