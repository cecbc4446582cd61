#pragma once

#include <optional>
#include <vector>

#include "consensus/proposals/disk_admission.h"
#include "consensus/proposals/proposal_queue.h"
#include "requests/waiters.h"
#include "state/this_member.h"
#include "truss/server/errors.h"

namespace truss::server {

/// Passes the proposals of local clients to the queue if the disk has space for them. If this disk
/// is full and the other members have space, this member will soon send its clients to them (the
/// failover). Until then, it admits their puts against the larger disk budget for replicated
/// entries, and holds the puts that still do not fit. See docs/decisions/0016-full-disk.md.
/// Executor: raft.
class ProposalAdmission {
 public:
  ProposalAdmission(const ThisMember& member, DiskAdmission& gate, Waiters& waiters,
                    ProposalQueue& queue)
      : member_(member), gate_(gate), waiters_(waiters), queue_(queue) {}

  /// Queues, holds or rejects each proposal.
  void admit(std::vector<ProposalQueue::Proposal> proposals) {
    std::erase_if(proposals, [this](const ProposalQueue::Proposal& proposal) {
      const ByteView data = proposal.data.view();
      if (gate_.admit_proposal(data)) return false;
      if (member_.others_may_have_space() && gate_.admit_as_replicated(data)) return false;
      if (held_.size() < kMaxHeld && awaits_failover()) {
        held_.push_back(proposal);
      } else {
        waiters_.answer(proposal.id, Unexpected(errors::no_space()));
      }
      return true;
    });
    queue_.add(std::move(proposals));
  }

  /// Whether a put that does not fit should wait. The first such put starts the wait.
  bool awaits_failover() {
    if (!member_.config.turn_clients_away || !member_.others_may_have_space()) return false;
    const MonoTime now = member_.clock().now();
    if (!waiting_since_) waiting_since_ = now;
    return !has_waited(now);
  }

  /// Tries the held proposals again.
  void tick(MonoTime now) {
    if (!waiting_since_) return;
    std::erase_if(held_, [this](const auto& held) { return !waiters_.waiting(held.id); });
    admit(std::exchange(held_, {}));
    if (!member_.status.disk_full && has_waited(now) && held_.empty()) waiting_since_.reset();
  }

 private:
  static constexpr std::size_t kMaxHeld = 1024;

  /// Leadership and the clients move within two election timeouts, if they move at all.
  bool has_waited(MonoTime now) const {
    return now - *waiting_since_ >= 2 * member_.config.election_timeout;
  }

  const ThisMember& member_;
  DiskAdmission& gate_;
  Waiters& waiters_;
  ProposalQueue& queue_;
  std::vector<ProposalQueue::Proposal> held_;
  std::optional<MonoTime> waiting_since_;
};

}  // namespace truss::server
