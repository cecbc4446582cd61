#pragma once

#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "apply/apply_loop.h"
#include "apply/auth_records.h"
#include "serve/downgrade_requests.h"
#include "serve/lease_requests.h"
#include "serve/maintenance_requests.h"
#include "serve/member_requests.h"
#include "serve/slot_requests.h"
#include "start/bootstrap.h"
#include "truss/server/server.h"
#include "upkeep/space_monitor.h"
#include "upkeep/upkeep.h"

namespace truss::server {

/// The server: owns every long-lived object of the member, in start order, and hands what it is
/// asked for to the one that knows.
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
  CompatLevel level() const override { return member_->level; }
  const Config& config() const override { return member_->config; }
  raft::Term term() const override { return raft::Term(member_->status.term.load()); }

  // Kv
  using Kv::propose;
  void propose(Op op, ByteView body, const auth::AuthInfo& by, ApplyCallback done) override {
    proposer_->propose(op, body, by, std::move(done));
  }
  std::uint64_t next_request_id() override { return member_->request_ids.next(); }
  void linearizable_read_notify(DoneCallback done) override { proposer_->read(std::move(done)); }
  mvcc::Store& store() override { return *store_; }

  // Leases
  void lease_grant(std::int64_t id, std::int64_t ttl_seconds, const auth::AuthInfo& by,
                   ApplyCallback done) override {
    leases_->grant(id, ttl_seconds, by, std::move(done));
  }
  void lease_revoke(std::int64_t id, const auth::AuthInfo& by, ApplyCallback done) override {
    leases_->revoke(id, by, std::move(done));
  }
  void lease_renew(std::int64_t id, TtlCallback done) override {
    leases_->renew(id, std::move(done));
  }
  void lease_time_to_live(std::int64_t id, bool keys, LeaseCallback done) override {
    leases_->time_to_live(id, keys, std::move(done));
  }
  void lease_renew_for_peer(std::int64_t id, TtlCallback done) override {
    leases_->renew_for_peer(id, std::move(done));
  }
  void lease_time_to_live_for_peer(std::int64_t id, bool keys, LeaseCallback done) override {
    leases_->time_to_live_for_peer(id, keys, std::move(done));
  }
  lease::Lessor& lessor() override { return *lessor_; }

  // Cluster
  raft::NodeId member_id() const override { return member_->id; }
  ClusterId cluster_id() const override { return member_->cluster; }
  std::shared_ptr<const std::vector<Member>> members() const override { return member_->members(); }
  bool is_removed(raft::NodeId id) const override { return member_->membership.is_removed(id); }
  void add_member(std::vector<std::string> peer_urls, bool learner, ApplyCallback done) override {
    members_->add(std::move(peer_urls), learner, std::move(done));
  }
  void remove_member(raft::NodeId id, ApplyCallback done) override {
    members_->remove(id, std::move(done));
  }
  void update_member(raft::NodeId id, std::vector<std::string> peer_urls,
                     ApplyCallback done) override {
    members_->update(id, std::move(peer_urls), std::move(done));
  }
  void promote_member(raft::NodeId id, ApplyCallback done) override {
    members_->promote(id, std::move(done));
  }
  void move_leader(raft::NodeId target, DoneCallback done) override {
    members_->move_leader(target, std::move(done));
  }
  void downgrade(DowngradeAction action, const std::string& version,
                 VersionCallback done) override {
    downgrades_->downgrade(action, version, std::move(done));
  }
  void downgrade_enabled(absl::AnyInvocable<void(Result<bool>)> done) override {
    downgrades_->enabled(std::move(done));
  }

  // Maintenance
  Status status() const override { return maintenance_->status(); }
  Counters counters() const override {
    Counters counters = maintenance_->counters();
    counters.diverging_keys = upkeep_->diverging_keys();
    return counters;
  }
  void raft_status(RaftCallback done) override { maintenance_->raft_status(std::move(done)); }
  std::vector<AlarmMember> alarms() const override { return alarms_.list(); }
  void defragment(DoneCallback done) override { maintenance_->defragment(std::move(done)); }
  void hash(HashCallback done) override { maintenance_->hash(std::move(done)); }
  void hash_kv(std::int64_t revision, HashKvCallback done) override {
    maintenance_->hash_kv(revision, std::move(done));
  }
  void slot_hashes(std::int64_t revision, SlotHashesCallback done) override {
    slots_->hashes(revision, std::move(done));
  }
  void slot_keys(SlotKeysRequest request, SlotKeysCallback done) override {
    slots_->keys(std::move(request), std::move(done));
  }
  void stored_records(StoredRecords request, StoredRecordsCallback done) override {
    slots_->records(std::move(request), std::move(done));
  }
  Result<std::unique_ptr<SnapshotReader>> open_snapshot() override {
    return maintenance_->open_snapshot();
  }
  void check_snapshot(raft::Message message, std::string path, DoneCallback done) override {
    snapshots_->check(std::move(message), std::move(path), std::move(done));
  }
  std::shared_ptr<snap::DbWatcher> watch_database() override {
    return snapshots_->watch_database();
  }

  // Users
  const auth::AuthStore& auth_store() const override { return *auth_; }

 private:
  Result<> open_store(const Opened& opened);
  Result<> make_loops(Opened opened);
  void make_requests();
  void make_upkeep();
  void connect_peers();
  void watch_space();

  Config configured_;  ///< until open()
  const Environment env_;

  std::unique_ptr<Executor> raft_executor_;
  std::unique_ptr<Executor> wal_executor_;
  std::unique_ptr<Executor> wal_allocator_;
  std::unique_ptr<Executor> apply_executor_;
  std::unique_ptr<Executor> backend_executor_;
  std::unique_ptr<Executor> watch_executor_;
  std::unique_ptr<Executor> upkeep_executor_;
  std::unique_ptr<Executor> maintenance_executor_;
  std::unique_ptr<Executor> snapshot_executor_;
  std::unique_ptr<Executor> space_executor_;  ///< null without `space_`

  Waiters waiters_;
  Notification published_;
  std::unique_ptr<ThisMember> member_;
  std::unique_ptr<Removal> removal_;

  std::unique_ptr<mvcc::Backend> backend_;
  std::unique_ptr<AuthRecords> auth_records_;
  std::unique_ptr<auth::AuthStore> auth_;
  std::unique_ptr<lease::Lessor> lessor_;
  std::unique_ptr<mvcc::Store> store_;
  Alarms alarms_;
  std::unique_ptr<Quota> quota_;

  std::unique_ptr<WalThread> wal_;
  std::unique_ptr<RaftLoop> raft_;
  std::unique_ptr<SnapshotStore> snapshots_;

  std::unique_ptr<Proposer> proposer_;
  std::unique_ptr<LeaseRequests> leases_;
  std::unique_ptr<MemberRequests> members_;
  std::unique_ptr<DowngradeRequests> downgrades_;
  std::unique_ptr<MaintenanceRequests> maintenance_;
  std::unique_ptr<SlotRequests> slots_;

  std::unique_ptr<Upkeep> upkeep_;
  std::unique_ptr<SpaceMonitor> space_;  ///< null: not wanted
  std::unique_ptr<ApplyLoop> apply_;

  std::mutex stop_mutex_;  // one stop at a time
  bool stopped_ = false;
};

}  // namespace truss::server
