#pragma once

#include "serve/downgrade_requests.h"
#include "serve/lease_requests.h"
#include "serve/slot_requests.h"
#include "snapshots/snapshots.h"
#include "truss/recovery/peer_rpc_service.h"

namespace truss::server {

/// Serves the requests of other members that are not raft messages. Thread: any.
class PeerRequests final : public cluster::LocalMember {
 public:
  struct Dependencies {
    ThisMember& member;
    LeaseRequests& leases;
    Cluster& cluster;
    DowngradeRequests& downgrades;
    Maintenance& maintenance;
    SlotRequests& slots;
    Snapshots& snapshots;
    PeerRpcService& peer_rpc;
  };
  explicit PeerRequests(Dependencies dependencies) : p_(dependencies) {}

  PeerVersions versions() const override;
  std::vector<Member> members() const override { return *p_.member.members(); }
  bool is_removed(raft::NodeId id) const override { return p_.member.membership.is_removed(id); }
  void renew_lease(std::int64_t id, Done<std::int64_t> done) override {
    p_.leases.renew_for_peer(id, std::move(done));
  }
  void lease_time_to_live(std::int64_t id, bool keys, Done<cluster::PeerLease> done) override;
  void promote(raft::NodeId id, Done<std::vector<Member>> done) override;
  void hash_kv(std::int64_t revision, Done<PeerHashKv> done) override;
  void slot_hashes(std::int64_t revision, Done<SlotHashes> done) override {
    p_.slots.hashes(revision, std::move(done));
  }
  void slot_keys(SlotKeysRequest request, Done<SlotKeys> done) override {
    p_.slots.keys(std::move(request), std::move(done));
  }
  void call_extension(ExtensionRequest request, PeerRpcService::Reply done) override {
    // Renewals must not wait for the repair executor, which may block on the disk.
    if (request.name == kRenewalsExtension && request.cluster == p_.member.cluster) {
      return p_.leases.renew_batch_for_peer(request.body, std::move(done));
    }
    p_.peer_rpc.answer(std::move(request), std::move(done));
  }
  void downgrade_enabled(Done<bool> done) override { p_.downgrades.enabled(std::move(done)); }
  Result<std::unique_ptr<snap::DbReceiver>> receive_db(
      std::optional<std::uint64_t> size_bytes) override;
  std::shared_ptr<snap::DbWatcher> watch_database() override {
    return p_.snapshots.watch_database();
  }
  void receive_snapshot(raft::Message message, std::string path, Done<void> done) override {
    p_.snapshots.receive(std::move(message), std::move(path), std::move(done));
  }

 private:
  const Dependencies p_;
};

}  // namespace truss::server
