#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "consensus/loop/raft_loop.h"
#include "space/space_plan.h"
#include "space/space_reclaimer.h"
#include "truss/mvcc/backend.h"
#include "truss/recovery/peer_rpc_service.h"

namespace truss::server {

/// Lets a full member catch up after the cluster has deleted the data that fills its disk. The
/// member cannot reach those deletions through the log, because the puts before them do not fit.
///
/// It therefore asks the leader for a snapshot. If the snapshot fits only in place of the present
/// database, the member restarts without its database, and the startup repair fetches a new one.
/// The member keeps its WAL and its vote.
///
/// Lives on: space executor.
class SmallerDatabase {
 public:
  struct Dependencies {
    ThisMember& member;
    Executor& executor;
    RaftLoop& raft;
    PeerRpcService& peer_rpc;
    const mvcc::Backend& backend;
    SpaceReclaimer& reclaimer;
  };
  /// Also starts to respond to the requests of other members.
  explicit SmallerDatabase(Dependencies dependencies);

  /// Takes the next step. `stuck` says that this member drops the leader's entries, and that the
  /// quorum does not need it.
  void pursue(const SpacePlan& plan, bool stuck);
  /// Whether the small files' reserve should stay free, to show if another program takes it.
  bool probes_free_space() const { return probing_; }

 private:
  void respond(const std::string& request, PeerRpcService::Reply reply);
  void ask(const SpacePlan& plan, const Member& leader);
  void decide(const SpacePlan& plan, std::uint64_t leader_bytes, bool snapshot_sent);

  const Dependencies p_;
  ThisMember& member_;
  bool stuck_ = false;  ///< see pursue()
  bool probing_ = false;
  MonoTime next_request_;
  std::optional<std::uint64_t> last_leader_bytes_;  ///< the size in the leader's previous response
};

}  // namespace truss::server
