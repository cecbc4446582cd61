#pragma once

#include <memory>
#include <string>

#include "calls/local_calls.h"

namespace truss::api {

/// Removes the key of a failed Lock or Campaign call from its queue. It outlives the call, and
/// retries until the cluster has applied the removal or the key's lease has ended.
///
/// It only ever proposes withdrawal() of recipe_keys.h, and claims to be the key's creator only
/// with proof and at once. A late or repeated attempt therefore never deletes the oldest key.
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
  void timed_out() { in_doubt_ = true; }

  /// Starts to remove the key. `attempted` runs after the first attempt, and `finished` after the
  /// last one. If the call is not known to have a key, both run inside this function.
  void start(Task attempted, Task finished);

 private:
  class Origin;
  using Step = void (Withdrawal::*)();

  bool is_user_permitted() const;
  void attempt();
  void await_outcome();
  void find_key();
  bool reserve_memory();
  void run_after(Duration pause, Step step);
  void finish();

  const Context& context_;
  LocalCalls calls_;
  const std::string name_;
  const std::string key_;
  const std::int64_t lease_;
  std::string user_;          ///< the caller, as verified when the key was queued
  ClientQuota::Share share_;  ///< of Context::waiting_requests, once the first attempt has failed
  Task attempted_;
  Task finished_;
  std::int64_t create_revision_ = 0;  ///< 0 until the call is known to have a key
  int quorum_checks_left_ = 2;        ///< see await_outcome()
  bool is_creator_ = false;
  bool in_doubt_ = false;
  bool may_be_in_snapshot_ = false;
  bool started_ = false;
};

}  // namespace truss::api
