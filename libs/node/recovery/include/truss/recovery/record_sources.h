#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "truss/recovery/database_view.h"
#include "truss/recovery/peer_rpc_service.h"
#include "truss/recovery/replayable_wal.h"

namespace truss::recovery {

/// A state of a database from which a repair can take records: a local one, or that of a peer.
struct RecordSource {
  using Done = absl::AnyInvocable<void(Result<RecordChunk>)>;

  std::string name;  ///< for the log
  DatabaseState state;
  /// Thread: it is called, and calls `done` later, on the executor of the PeerRpcService.
  std::function<void(const RecordQuery& query, Done done)> read;
  Member peer{};  ///< empty for a local source
};

RecordSource local_source(PeerRpcService& peer_rpc, std::string name,
                          std::shared_ptr<DatabaseView> view);

/// Lets `source` also supply the buckets that no entry changes between its state and the target.
/// `wal` is called only if such a bucket is requested.
RecordSource bridged_by_wal(RecordSource source, std::function<const ReplayableWal&()> wal);

/// The peers that a member asks for records.
struct RepairPeers {
  PeerRpcService& peer_rpc;
  ClusterId cluster;
  raft::NodeId self;
  std::vector<Member> members;
  Duration pin_timeout;
  Duration read_timeout;
};

/// What the peers have offered.
struct PeerOffers {
  std::vector<RecordSource> sources;  ///< the most advanced first
  std::size_t unreachable = 0;
  std::size_t unsupported = 0;  ///< the number of etcd members
};

/// Asks all peers to pin their databases. `done` runs on the executor of the PeerRpcService.
void pin_peers(const RepairPeers& peers, absl::AnyInvocable<void(PeerOffers)> done);
/// Does not wait for the responses.
void release_peers(const RepairPeers& peers);

}  // namespace truss::recovery
