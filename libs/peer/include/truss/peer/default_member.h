#pragma once

#include "truss/peer/types.h"
#include "truss/snap/db_receiver.h"

namespace truss::peer {

/// Responds to the queries of etcd's peer protocol for a raft node that is not an etcd member. Such
/// a node has no leases and no keys, and its snapshots come without a database. Thread: any.
class DefaultMember : public LocalMember {
 public:
  PeerVersions versions() const override {
    return {std::string(cluster::server_version(cluster::kDefaultLevel)), "", std::nullopt};
  }
  std::vector<Member> members() const override { return {}; }
  bool is_removed(raft::NodeId) const override { return false; }
  void renew_lease(std::int64_t, Done<std::int64_t> done) override { done(no_data()); }
  void lease_time_to_live(std::int64_t, bool, Done<PeerLease> done) override { done(no_data()); }
  void promote(raft::NodeId, Done<std::vector<Member>> done) override { done(no_data()); }
  void hash_kv(std::int64_t, Done<PeerHashKv> done) override { done(no_data()); }
  void downgrade_enabled(Done<bool> done) override { done(false); }
  /// Returns null. The transport then rejects snapshots that have a database, and passes the others
  /// to TransportSink::receive().
  Result<std::unique_ptr<snap::DbReceiver>> receive_db(std::optional<std::uint64_t>) override {
    return nullptr;
  }
  void receive_snapshot(raft::Message, std::string, Done<void> done) override { done(no_data()); }

  static Unexpected no_data() {
    return fail(Code::kUnavailable, "this member does not store key-value data");
  }
};

}  // namespace truss::peer
