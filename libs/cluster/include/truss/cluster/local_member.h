#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "truss/cluster/peer_queries.h"
#include "truss/common/error.h"

namespace truss::snap {
class DbReceiver;
class DbWatcher;
}  // namespace truss::snap

namespace truss::cluster {

/// The operations that handlers on the peer port need from the local member.
///
/// Thread: any. No method blocks unless stated otherwise. Each `done` callback runs once, on any
/// thread, possibly before the method returns.
class LocalMember {
 public:
  template <class T>
  using Done = absl::AnyInvocable<void(Result<T>)>;

  virtual ~LocalMember() = default;

  virtual PeerVersions versions() const = 0;
  /// Returns the cluster's members, sorted by ID.
  virtual std::vector<Member> members() const = 0;
  /// Whether the member `id` was permanently removed from the cluster. Such a member receives HTTP
  /// 410 and exits, so never return true for a member that is merely unknown.
  virtual bool is_removed(raft::NodeId id) const = 0;

  /// Renews a lease and returns its TTL in seconds.
  /// Errors (with their HTTP status): kNotFound (404); kDeadlineExceeded (408) if this member has
  /// not yet applied enough entries; others (400).
  virtual void renew_lease(std::int64_t id, Done<std::int64_t> done) = 0;
  /// Returns a lease's remaining TTL and, if `keys` is set, its keys. Errors: as for renew_lease().
  virtual void lease_time_to_live(std::int64_t id, bool keys, Done<PeerLease> done) = 0;
  /// Promotes a learner to a voter, forwarding the request to the leader if necessary. Returns the
  /// resulting member list.
  /// Errors: kNotFound (404) and kFailedPrecondition (412), with etcd's texts; others (500).
  virtual void promote(raft::NodeId id, Done<std::vector<Member>> done) = 0;
  /// Returns the hash of the key-value store at `revision`.
  /// Errors: kOutOfRange (400), with mvcc's texts; others (500).
  virtual void hash_kv(std::int64_t revision, Done<PeerHashKv> done) = 0;
  /// Returns the per-slot hashes of the data at `revision` (see slots.h). Errors: as for hash_kv().
  virtual void slot_hashes(std::int64_t revision, Done<SlotHashes> done) {
    static_cast<void>(revision);
    done(fail(Code::kUnavailable, "this member does not store key-value data"));
  }
  /// Returns the keys in the requested slots, which are hash partitions of the key space.
  virtual void slot_keys(SlotKeysRequest request, Done<SlotKeys> done) {
    static_cast<void>(request);
    done(fail(Code::kUnavailable, "this member does not store key-value data"));
  }
  /// Handles a request that Truss adds to the peer protocol (see extension.h).
  virtual void call_extension(ExtensionRequest, ExtensionReply done) {
    done(fail(Code::kUnavailable, "this member does not store key-value data"));
  }
  /// Returns whether a downgrade is enabled, after a linearizable read.
  virtual void downgrade_enabled(Done<bool> done) = 0;

  /// Creates the receiver for the database of an incoming snapshot. `size_bytes` is set if the
  /// leader announced the size. Thread: any thread that may block.
  virtual Result<std::unique_ptr<snap::DbReceiver>> receive_db(
      std::optional<std::uint64_t> size_bytes) = 0;
  /// Creates the observer that receive_db() passes a database to while it arrives. Each database
  /// gets a new observer. May return null.
  virtual std::shared_ptr<snap::DbWatcher> watch_database() { return nullptr; }
  /// Validates the database of a MsgSnap, which is complete at `path`, and passes the message to
  /// raft.
  /// Errors: the reason why the database is invalid. In that case the file is deleted, raft does
  /// not receive the message, and the leader receives HTTP 500.
  virtual void receive_snapshot(raft::Message message, std::string path, Done<void> done) = 0;
};

}  // namespace truss::cluster
