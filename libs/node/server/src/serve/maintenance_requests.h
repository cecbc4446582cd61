#pragma once

#include <memory>

#include "serve/defragmenter.h"
#include "serve/proposer.h"
#include "truss/mvcc/store.h"
#include "truss/recovery/peer_rpc_service.h"

namespace truss::server {

/// Serves this member's status and maintenance requests. Thread: any.
class MaintenanceRequests final : public Maintenance {
 public:
  struct Dependencies {
    ThisMember& member;
    Executor& executor;          ///< runs scans of the whole database
    Executor& backend_executor;  ///< the only executor that writes the database
    const Waiters& waiters;
    const Alarms& alarms;
    const Quota& quota;
    const auth::AuthStore& auth_store;
    mvcc::Backend& backend;
    mvcc::Store& store;
    RaftLoop& raft;
    const RepairCounts& repairs;
    std::function<std::vector<DivergingKeys>()> diverging_keys;
    std::function<void(Defragmenter::Done)> discard_checkpoint;
  };
  explicit MaintenanceRequests(Dependencies dependencies)
      : p_(dependencies), member_(dependencies.member) {}

  Status status() const override;
  Counters counters() const override;
  void raft_status(RaftCallback done) override;
  std::vector<AlarmMember> alarms() const override { return p_.alarms.list(); }
  void defragment(DoneCallback done) override;
  void hash(HashCallback done) override;
  void hash_kv(std::int64_t revision, HashKvCallback done) override;
  Result<std::unique_ptr<SnapshotReader>> open_snapshot() override;

 private:
  std::string storage_version() const;

  const Dependencies p_;
  ThisMember& member_;
  Defragmenter defragmenter_{
      {member_, p_.backend_executor, p_.backend, p_.store, p_.discard_checkpoint}};
};

}  // namespace truss::server
