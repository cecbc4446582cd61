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

/// What the handlers on the peer port ask of the member behind them.
///
/// Thread: any. Nothing here blocks; a `done` runs once, on any thread, maybe inside the call.
class LocalMember {
 public:
  template <class T>
  using Done = absl::AnyInvocable<void(Result<T>)>;

  virtual ~LocalMember() = default;

  virtual PeerVersions versions() const = 0;
  /// Ascending by id.
  virtual std::vector<Member> members() const = 0;
  /// True of a member that was removed from the cluster for good. It is told so (410) and exits,
  /// so never answer true of a member that is merely unknown.
  virtual bool is_removed(raft::NodeId id) const = 0;

  /// Renews a lease: answers its TTL in seconds.
  /// Errors: kNotFound (404), kDeadlineExceeded (408: applied too little yet), others 400.
  virtual void renew_lease(std::int64_t id, Done<std::int64_t> done) = 0;
  /// Errors: as renew_lease.
  virtual void lease_time_to_live(std::int64_t id, bool keys, Done<PeerLease> done) = 0;
  /// Makes a learner a voter, on the leader or by asking it; answers members() afterwards.
  /// Errors: kNotFound (404), kFailedPrecondition (412) with etcd's texts; others 500.
  virtual void promote(raft::NodeId id, Done<std::vector<Member>> done) = 0;
  /// Errors: kOutOfRange (400) with mvcc's texts; others 500.
  virtual void hash_kv(std::int64_t revision, Done<PeerHashKv> done) = 0;
  /// What is stored at a revision, slot by slot, and the keys of some of them. Errors: as hash_kv.
  virtual void slot_hashes(std::int64_t revision, Done<SlotHashes> done) {
    static_cast<void>(revision);
    done(fail(Code::kUnavailable, "there is no data here"));
  }
  virtual void slot_keys(SlotKeysRequest request, Done<SlotKeys> done) {
    static_cast<void>(request);
    done(fail(Code::kUnavailable, "there is no data here"));
  }
  virtual void stored_records(StoredRecords request, Done<StoredRecords> done) {
    static_cast<void>(request);
    done(fail(Code::kUnavailable, "there is no data here"));
  }
  /// Whether a downgrade is on, after a linearizable read.
  virtual void downgrade_enabled(Done<bool> done) = 0;

  /// Where the database of a snapshot goes that a leader sends, which told its size or didn't.
  /// Thread: one that may block.
  virtual Result<std::unique_ptr<snap::DbReceiver>> receive_db(
      std::optional<std::uint64_t> size_bytes) = 0;
  /// What receive_db() shows a database to as it comes in; one for each. May be null.
  virtual std::shared_ptr<snap::DbWatcher> watch_database() { return nullptr; }
  /// Checks the database of a MsgSnap, whole at `path` by now, and gives the message to raft.
  /// Errors: why it is unfit. Then the file is removed, raft hears nothing, the leader gets a 500.
  virtual void receive_snapshot(raft::Message message, std::string path, Done<void> done) = 0;
};

}  // namespace truss::cluster
