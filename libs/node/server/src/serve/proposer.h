#pragma once

#include <atomic>
#include <string>

#include "admission/quota_queue.h"
#include "admission/write_admission.h"
#include "consensus/loop/raft_loop.h"
#include "truss/apply/alarms.h"
#include "truss/apply/proposal.h"
#include "truss/apply/quota.h"

namespace truss::server {

/// The server's entry point for writes and linearizable reads. It turns a request into a raft
/// proposal, whose callback receives the result of applying it. For a read, it waits until this
/// member has applied all previously acknowledged writes.
///
/// A write passes through these stages, and any of them may fail it:
/// 1. A large put or transaction waits in the QuotaQueue if the writes in flight may use up the
///    quota.
/// 2. The write is rejected if the member is stopping, or if it needs space that the disk or the
///    quota lacks. Exceeding the quota also raises the NOSPACE alarm.
/// 3. The write gets a request ID and is encoded. An entry above the maximum request size is
///    rejected.
/// 4. A client's write waits in WriteAdmission for the client's fair share.
/// 5. The callback is registered with Waiters, and the entry goes to RaftLoop. From then on,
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
  explicit Proposer(Dependencies dependencies)
      : p_(dependencies),
        member_(dependencies.member),
        admission_(dependencies.member, dependencies.timers) {}

  using Kv::propose;
  void propose(Op op, ByteView body, const auth::AuthInfo& by, ApplyCallback&& done,
               const Requester& requester = {}) override;
  /// Proposes a membership change.
  void propose(raft::ConfChange change, ApplyCallback&& done, const Requester& requester = {});
  /// Proposes an encoded entry that already contains the request ID `id`. If `limited` is true, an
  /// entry larger than the maximum request size is rejected.
  void submit(std::uint64_t id, SharedBytes data, ApplyCallback&& done, bool limited = true,
              const Requester& requester = {});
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

  /// Raises NOSPACE for this member because an applied write has exceeded the quota, and then runs
  /// `done`. A member that shrinks its file automatically does so only if it is still full after
  /// catching up.
  void raise_no_space(Task done);
  /// Raises the CORRUPT alarm for `member`. Up to level 3.5, the alarm names no member.
  void raise_corrupt(raft::NodeId member);
  /// Returns the error for a request that was made at `since` and has timed out.
  Error timeout_error(MonoTime since) const;

 private:
  void propose_large(Op op, ByteView body, const auth::AuthInfo& by, ApplyCallback&& done,
                     const Requester& requester);
  void propose_now(Op op, ByteView body, const auth::AuthInfo& by, ApplyCallback&& done,
                   const Requester& requester);
  bool has_space(Op op, ByteView body) const;
  void reject_unless_outdated(Op op, ByteView body, const auth::AuthInfo& by, ApplyCallback&& done,
                              const Requester& requester);
  void reject_over_quota(ApplyCallback&& done);
  void activate_no_space(Task done);
  void submit_unless_alarmed(std::uint64_t id, SharedBytes data, ApplyCallback&& done,
                             const Requester& requester);
  void hand_to_raft(ProposalQueue::Proposal proposal, MonoTime since, ApplyCallback&& done);
  bool stayed_connected(raft::NodeId leader, MonoTime since) const;

  const Dependencies p_;
  ThisMember& member_;
  WriteAdmission admission_;
  std::atomic<bool> confirming_no_space_{false};
  std::atomic<bool> raising_no_space_{false};
  const std::shared_ptr<QuotaQueue> quota_queue_ = std::make_shared<QuotaQueue>(
      [this] { return p_.quota.headroom(); }, member_.config.max_unapplied_bytes());
};

}  // namespace truss::server
