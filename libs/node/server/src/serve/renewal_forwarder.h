#pragma once

#include <deque>
#include <functional>
#include <vector>

#include "serve/leader_request.h"
#include "truss/extensions/lease_renewals.h"

namespace truss::server {

/// Takes lease renewals to the leader. All waiting renewals share one request to a Truss leader, so
/// their rate does not depend on the round trip. Other leaders get one request for each.
///
/// Lives on: the given executor. renew() may be called on any thread.
class RenewalForwarder {
 public:
  /// Each request occupies a connection.
  static constexpr int kMaxBatches = 32;
  static constexpr int kMaxSingles = 256;

  using TtlCallback = Leases::TtlCallback;
  using BatchCallback = absl::AnyInvocable<void(Result<RenewalBatch>)>;
  struct Dependencies {
    ThisMember& member;
    Executor& executor;
    /// Renews one lease at whichever member leads, with etcd's protocol.
    std::function<void(std::int64_t id, TtlCallback)> renew_one;
    /// Renews a batch if this member has become the leader.
    std::function<void(const RenewalBatch& ids, BatchCallback)> renew_here;
  };
  explicit RenewalForwarder(Dependencies dependencies)
      : p_(std::move(dependencies)), member_(p_.member) {}

  /// Errors: timeout, no_leader, stopped, and those of `renew_one`.
  void renew(std::int64_t id, TtlCallback done);
  /// Fails the waiting renewals. The executor must have stopped.
  void stop();

 private:
  struct Renewal {
    std::int64_t id;
    MonoTime deadline;
    OnceCallback<std::int64_t> done;
  };

  void send_soon();
  void send_waiting();
  void fail_expired(std::deque<Renewal>& queue, MonoTime now) const;
  void send_single(std::deque<Renewal>& queue);
  void send_batch();
  void finish_batch(std::vector<Renewal> renewals, const Result<RenewalBatch>& ttls,
                    std::uint64_t term);

  const Dependencies p_;
  ThisMember& member_;
  std::deque<Renewal> waiting_;
  std::deque<Renewal> undecided_;  ///< renewals that a batch left undecided; each is repeated alone
  int batches_ = 0;                ///< in flight
  int singles_ = 0;                ///< in flight
  MonoTime last_batch_at_{};
  bool send_posted_ = false;
  TimerId timer_ = TimerId::kNone;
  /// The leader of this term has rejected a batch, and gets none until the given time.
  std::uint64_t rejected_in_term_ = 0;
  MonoTime rejected_until_{};
};

}  // namespace truss::server
