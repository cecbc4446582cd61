#pragma once

#include <string>

#include "admission/write_admission.h"
#include "consensus/loop/raft_loop.h"
#include "serve/space_gate.h"

namespace truss::server {

/// The server's entry point for writes and linearizable reads. It turns a request into a raft
/// proposal, whose callback receives the result of applying it. For a read, it waits until this
/// member has applied all previously acknowledged writes.
///
/// A write passes through these stages, and any of them may fail it:
/// 1. SpaceGate checks the disk space and the quota.
/// 2. The write gets a request ID and is encoded. SpaceGate then checks the NOSPACE alarm.
/// 3. An entry above the maximum request size is rejected. A client's write waits in WriteAdmission
///    for the client's fair share.
/// 4. The callback is registered with Waiters, and the entry goes to RaftLoop. From then on,
///    ApplyLoop delivers the result, or Upkeep reports a timeout.
///
/// Invariants:
/// - A callback is registered before raft sees its entry, so no result is missed.
/// - A request is proposed at most once. A request that has timed out may still be applied.
/// - Checks that depend on the order of the log, such as permissions and leases, are left to the
///   Applier.
///
/// Executor: none; any thread may call this class. A write that has waited continues on the thread
/// that ends its wait. Callbacks run inside the call or on one of the server's executors, usually
/// apply for a write and raft for a read, so they must not block.
class Proposer final : public Kv {
 public:
  struct Dependencies {
    ThisMember& member;
    Waiters& waiters;
    RaftLoop& raft;
    const Alarms& alarms;
    const Quota& quota;
    Executor& timers;  ///< runs WriteAdmission's periodic check
  };
  explicit Proposer(Dependencies dependencies);

  using Kv::propose;
  void propose(Op op, ByteView body, const auth::AuthInfo& by, ApplyCallback&& done,
               const Requester& requester = {}) override;
  /// Proposes a membership change.
  void propose(raft::ConfChange change, ApplyCallback&& done, const Requester& requester = {});
  /// Proposes an encoded entry of the member itself, which contains the request ID `id`. If
  /// `limited` is true, an entry larger than the maximum request size is rejected.
  void submit(std::uint64_t id, SharedBytes data, ApplyCallback&& done, bool limited = true);
  void linearizable_read_notify(DoneCallback done) override;
  std::shared_ptr<const KeySharing> observe_sharing(const std::string& key) override {
    return p_.waiters.shared_keys().observe(key);
  }
  AdmissionStats write_admission_stats() const override { return admission_.stats(); }
  void set_change_log(std::shared_ptr<ChangeLog> log) override {
    p_.waiters.set_change_log(std::move(log));
  }
  /// Returns the origin for the revocation of an expired lease, or null without a change log.
  std::shared_ptr<RequestOrigin> expiry_origin() const {
    return {std::shared_ptr<void>(), p_.waiters.change_log()};  // the waiters own the log
  }

  /// Calls `done` when a quorum has confirmed the leader, without waiting for the apply loop.
  /// Errors: timeout, stopped.
  void confirm_leader(DoneCallback done) { p_.raft.mailbox().confirm_leader(std::move(done)); }

  SpaceGate& space() { return space_; }
  /// Returns the error for a request that was made at `since` and has timed out.
  Error timeout_error(MonoTime since) const;

 private:
  void encode_entry(WriteRequest& write);
  void await_turn(WriteRequest& write);
  void hand_to_raft(LocalProposal&& proposal, MonoTime since, ApplyCallback&& done);
  bool stayed_connected(raft::NodeId leader, MonoTime since) const;

  const Dependencies p_;
  ThisMember& member_;
  WriteAdmission admission_;
  SpaceGate space_;
};

}  // namespace truss::server
