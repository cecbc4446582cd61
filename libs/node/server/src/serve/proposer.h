#pragma once

#include <atomic>
#include <string>

#include "apply/alarms.h"
#include "apply/quota.h"
#include "consensus/raft_loop.h"
#include "truss/server/proposal.h"

namespace truss::server {

/// Brings requests into the log, and answers each once it is applied; lets reads wait until all
/// that was answered before them is. Thread: any.
class Proposer final : public Kv {
 public:
  struct Parts {
    ThisMember& member;
    Waiters& waiters;
    RaftLoop& raft;
    const Alarms& alarms;
    const Quota& quota;
  };
  explicit Proposer(Parts parts) : p_(parts), member_(parts.member) {}

  using Kv::propose;
  void propose(Op op, ByteView body, const auth::AuthInfo& by, ApplyCallback&& done) override;
  std::uint64_t next_request_id() override { return member_.request_ids.next(); }
  /// A membership change.
  void propose(raft::ConfChange change, ApplyCallback&& done);
  /// Ready bytes of an entry, with a request id of their own. `limited`: refuses what is larger
  /// than a request may be.
  void submit(std::uint64_t id, SharedBytes data, ApplyCallback&& done, bool limited = true);
  void linearizable_read_notify(DoneCallback done) override;

  /// Raises NOSPACE for this member, then runs `done`.
  void raise_no_space(Task done);
  /// Raises CORRUPT for a member, up to level 3.5 for nobody in particular.
  void raise_corrupt(raft::NodeId member);
  /// What a client hears of a request made at `since` that was not answered in time.
  Error timeout_error(MonoTime since) const;

 private:
  bool has_space(Op op, ByteView body) const;
  void submit_unless_alarmed(std::uint64_t id, SharedBytes data, ApplyCallback&& done);
  bool stayed_connected(raft::NodeId leader, MonoTime since) const;

  const Parts p_;
  ThisMember& member_;
  std::atomic<bool> raising_no_space_{false};
};

}  // namespace truss::server
