#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <vector>

#include "truss/common/executor.h"
#include "truss/peer/endpoint_owner.h"
#include "truss/peer/types.h"
#include "truss/raft/raw_node.h"

namespace truss::peer {

/// Carries what a transport receives to the executor of a raft node, in bounded batches. The
/// application's code therefore never runs on the network thread. Thread: any.
class RaftInbox final : public TransportSink, public std::enable_shared_from_this<RaftInbox> {
 public:
  /// `logger` must bound its rate. `owner` may be null.
  RaftInbox(raft::NodeId self, Executor& executor, Logger& logger, raft::RawNode& node,
            EndpointOwner* owner, std::function<void()> on_input)
      : self_(self),
        executor_(executor),
        logger_(logger),
        owner_(owner),
        on_input_(std::move(on_input)),
        node_(&node) {}

  void receive(raft::Message message) override;
  void report_unreachable(raft::NodeId peer) override;
  void report_down(raft::NodeId peer) override;
  void report_snapshot(raft::NodeId peer, bool delivered) override;
  void removed() override;
  /// Ends the deliveries, and waits for one that runs on another thread.
  void close();

 private:
  struct Batch {
    std::vector<raft::Message> messages;
    std::size_t bytes = 0;
    std::set<raft::NodeId> unreachable;
    std::set<raft::NodeId> down;
    std::map<raft::NodeId, bool> snapshots;  ///< whether each was delivered
    std::uint64_t dropped = 0;
    bool removed = false;
    bool scheduled = false;
  };

  /// Requires `mutex_`.
  void schedule();
  Batch take();
  void deliver();
  void step(raft::Message message);

  const raft::NodeId self_;
  Executor& executor_;
  Logger& logger_;
  EndpointOwner* const owner_;
  const std::function<void()> on_input_;
  std::mutex mutex_;  ///< guards `batch_`
  Batch batch_;
  std::recursive_mutex delivery_;  ///< guards `node_`; the callback may call close()
  raft::RawNode* node_;            ///< null after close()
};

}  // namespace truss::peer
