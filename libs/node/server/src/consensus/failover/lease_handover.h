#pragma once

#include <functional>

#include "consensus/context/raft_context.h"
#include "truss/extensions/lease_times.h"
#include "truss/lease/lessor.h"

namespace truss::server {

/// A new leader restarts every lease, because it does not know what its predecessor has promised.
/// After a leadership transfer, the predecessor tells it, so that the transfer does not extend the
/// leases. If the message is lost, or the successor is etcd, the leases keep their restarted time.
/// See docs/decisions/0026-failover-and-leases.md.
///
/// Executor: raft.
class LeaseHandover {
 public:
  /// `sent` runs whenever is_sending() has become false.
  LeaseHandover(RaftContext& raft, lease::Lessor& lessor, std::function<void()> sent);

  /// This member, as the leader of `term`, has asked another member to take over.
  void note_transfer(raft::Term term);
  /// This member does not lead. `leader` leads in `term`, or is kNoNode. Demotes the lessor.
  void follow(raft::NodeId leader, raft::Term term);
  bool is_sending() const { return sending_; }

  /// Handles the predecessor's LeaseTimes message: shortens the leases to those times, if this
  /// member still leads in that term. Thread: any.
  void take_over(ByteView message, cluster::ExtensionReply reply);

 private:
  bool was_planned(raft::Term next_term) const;
  void send_page(const Member& successor, MonoTime deadline);
  void continue_sending(const Member& successor, MonoTime deadline, bool accepted);

  const ThisMember& member_;
  RaftContext& raft_;
  lease::Lessor& lessor_;
  const std::function<void()> sent_;
  raft::Term transfer_term_;  ///< 0 if no transfer is in progress
  MonoTime transfer_at_;
  LeaseTimes unsent_;
  bool sending_ = false;
};

}  // namespace truss::server
