#pragma once

#include <memory>
#include <optional>
#include <string>

#include "calls/local_calls.h"
#include "truss/server/cluster.h"

namespace truss::api {

/// What a withdrawal knows about the other calls that may use its key.
struct WithdrawalFacts {
  bool is_creator = false;       ///< the failed call has created the key
  bool is_permitted = false;     ///< its user may still delete the key
  bool joined_by_other = false;  ///< see server::KeySharing
  bool has_gap = false;          ///< a snapshot may hide that such a call has joined
  bool is_late = false;          ///< an etcd member would have given up by now
  server::EtcdPresence etcd = server::EtcdPresence::kUnknown;  ///< polled only if it is late
};
enum class WithdrawalScope : std::uint8_t {
  kNothing,
  kNothingYet,  ///< a later poll may allow more
  kUnlessOldest,
  kEvenIfOldest,
};
/// Decides when the key may be deleted. The library's README gives the reasons.
WithdrawalScope withdrawal_scope(const WithdrawalFacts& facts);

/// Removes the key of a failed Lock or Campaign call from its queue. It outlives the call, and
/// retries until the cluster has applied the removal or the key's lease has ended.
///
/// It deletes only through withdrawal() of recipe_keys.h. An attempt that is repeated or delayed
/// first applies all that the cluster has logged, to learn whether another call has joined the key.
///
/// Lives on: the watch executor.
class Withdrawal final : public std::enable_shared_from_this<Withdrawal> {
 public:
  /// Create it before the transaction that queues `key` is proposed. `calls` has the caller's
  /// credentials.
  Withdrawal(const Context& context, LocalCalls calls, std::string name, std::string key,
             std::int64_t lease);

  /// Returns the origin for that transaction, which may create the key even though it fails.
  std::shared_ptr<server::RequestOrigin> origin();
  /// Records that the transaction has created the key, or has found it, with this create revision.
  void queued(std::int64_t create_revision, bool is_creator);
  /// Records that the transaction has failed, but may still be applied.
  void timed_out() { state_ = State::kTimedOut; }

  /// Returns 0 until the call is known to have a key.
  std::int64_t create_revision() const { return create_revision_; }
  bool is_creator() const { return is_creator_; }
  const std::string& user() const { return user_; }
  /// Whether another call has used the key, or may have done so unobserved.
  bool may_be_shared() const;

  /// Starts to remove the key. `attempted` runs after the first attempt, and `finished` after the
  /// last one. If the call is not known to have a key, both run inside this function.
  /// `was_waiting` says that the call had received its key before it failed.
  void start(bool was_waiting, Task attempted, Task finished);

 private:
  class Origin;
  /// Within each group, a state leads to the next one. After an error, the group starts again.
  enum class State : std::uint8_t {
    // The call is still running.
    kNotStarted,
    kTimedOut,  ///< the transaction that queues the key has timed out
    // That transaction may still create the key. queued() ends these states at any time.
    kInDoubt,        ///< waits for a quorum
    kOutlasting,     ///< waits until no member can hold the proposal any longer
    kSettling,       ///< applies everything that the leader has logged
    kLookingForKey,  ///< reads the key, if a snapshot may have hidden its creation
    // The key exists.
    kAwaitingQuorum,
    kPolling,     ///< finds out whether a member runs etcd, if the withdrawal is late
    kCatchingUp,  ///< applies everything that the leader has logged
    kDeleting,    ///< decides what may be deleted, and proposes the transaction
    kFinished,
  };

  void enter(State state);
  Task transition_to(State next);
  void enter_after(Duration pause, State next);
  auto on_result(State next, State after_error);
  void look_for_key();
  void delete_key();
  void retry();
  bool is_user_permitted() const;
  bool is_late() const { return context_.clock.now() >= late_from_; }
  bool reserve_memory();
  void release_call();

  const Context& context_;
  LocalCalls calls_;
  const std::string name_;
  const std::string key_;
  const std::int64_t lease_;
  const std::shared_ptr<const server::KeySharing> sharing_;
  std::string user_;          ///< the caller, as verified when the key was queued
  ClientQuota::Share share_;  ///< of Context::waiting_requests, once the withdrawal has to wait
  Task attempted_;
  Task finished_;
  std::int64_t create_revision_ = 0;
  MonoTime late_from_;
  std::optional<MonoTime> poll_since_;        ///< when this attempt found a quorum
  std::optional<server::EtcdPresence> etcd_;  ///< the result of this attempt's poll
  State state_ = State::kNotStarted;
  bool is_creator_ = false;
  bool may_be_in_snapshot_ = false;
};

}  // namespace truss::api
