#pragma once

#include <mutex>
#include <optional>

#include "node/apply_queue.h"
#include "node/apply_stall.h"
#include "node/background_removals.h"
#include "node/change_decisions.h"
#include "node/change_requests.h"
#include "node/context.h"
#include "node/peer_checks.h"
#include "node/repeated_acks.h"
#include "node/snapshots.h"
#include "node/submissions.h"
#include "ready_loop.h"
#include "truss/peer/endpoint.h"

namespace truss::replica {

/// Drives raft for a Node, and connects its parts. Thread: raft's, unless stated otherwise.
class NodeLoop final : ReadyLoop::Owner, peer::EndpointOwner {
 public:
  NodeLoop(NodeContext& node, StateMachine& state, raft::Index durable_index);
  ~NodeLoop() override { shut_down(); }

  /// Recovers the log and the state, and connects to the peers. Thread: none of the node's.
  Result<> open();
  /// Submits no more proposals, so that they fail with a known outcome. Thread: any.
  void hold_proposals() { holding_ = true; }
  /// Ends all work, and waits for it. Thread: none of the node's.
  void shut_down();

  /// Thread: any.
  NodeStatus status() const;

 private:
  /// What other threads may read.
  struct Published {
    raft::NodeId leader{};
    raft::Term term{};
    raft::Index committed{};
    raft::SnapshotMark last_entry{};
    Membership membership{};
    std::optional<Error> stopped{};
    bool started = false;
    bool leader_notice_queued = false;
  };

  raft::RawNode& raft() { return loop_.node(); }
  Result<> run_step(Result<> (NodeLoop::*step)());
  Result<> recover();
  void await_state_machine();
  Result<> start();
  void tick();
  void yield_if_stuck();
  void iterate();
  void submit();
  Result<> process();
  bool has_new_leader();
  void follow_new_leader();
  void notify_of_leader();
  Result<> adopt_membership();
  void publish();
  Result<> check_space();
  Result<> dispatch(const raft::Entry& entry);
  Result<> apply_decision(const Decision& decision);
  /// Thread: any.
  void stop(Error why);
  void halt(const std::string& reason);
  void disconnect();

  void send(std::vector<raft::Message> messages) override;
  Result<> restore(const raft::Snapshot& snapshot) override;
  void apply(const raft::Entry& entry) override;
  void read(ByteView context) override;
  void finish_ready() override;

  bool admit(const raft::Message& message) override;
  void on_snapshot_sent(raft::NodeId to, bool delivered) override;
  void on_removed() override;
  bool is_removed(raft::NodeId id) const override;
  std::string describe(ByteView request) override;
  Result<std::unique_ptr<snap::DbReceiver>> receive_file(
      std::optional<std::uint64_t> size) override;
  std::unique_ptr<snap::DbReceiver> resume_file() override;
  Result<> check_file(const raft::Snapshot& snapshot) override;

  NodeContext& node_;
  const raft::Index durable_index_;
  BackgroundRemovals snapshot_files_{node_.files, node_.runtime};
  LogDirectory log_;
  ReadyLoop loop_;
  ApplyQueue applies_;
  Snapshots snapshots_;
  Submissions submissions_{node_};
  ChangeRequests requests_{node_};
  ChangeDecisions decisions_{node_};
  RepeatedAcks acks_;
  std::optional<PeerChecks> peer_checks_;
  std::unique_ptr<peer::Endpoint> endpoint_;

  std::atomic<bool> halted_{false};
  std::atomic<bool> holding_{false};
  raft::NodeId leader_;
  raft::Term term_;
  std::vector<MemberRecord> peers_;  ///< those that the endpoint has
  bool members_changed_ = true;
  bool disk_full_ = false;
  std::uint64_t serving_until_ = 0;  ///< a tick
  ApplyStall stall_{10 * kElectionTicks};
  std::optional<Error> unreadable_;  ///< set by an entry that this release cannot read
  // The work of the current Ready.
  std::vector<raft::Entry> commands_;
  std::vector<Calls::Number> own_commands_;
  std::vector<Calls::Number> reads_;
  raft::Index queued_;  ///< the apply queue has the log up to here

  mutable std::mutex mutex_;  ///< guards `published_`
  Published published_;
};

}  // namespace truss::replica
