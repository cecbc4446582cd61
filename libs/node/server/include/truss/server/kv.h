#pragma once

#include "truss/apply/proposal.h"
#include "truss/auth/auth_info.h"
#include "truss/common/bytes.h"
#include "truss/server/admission_queue.h"
#include "truss/server/callbacks.h"
#include "truss/server/key_sharing.h"

namespace truss::server {

/// Replicated writes and linearizable reads. Thread: any.
class Kv {
 public:
  virtual ~Kv() = default;

  /// Replicates one operation and calls `done` with the result of applying it. `body` is the
  /// operation's canonical encoding and is copied. A compaction with `physical` set completes when
  /// its deletions are committed.
  /// `by` identifies the caller; every member checks its permissions when applying the operation.
  /// A client's operation first waits for its fair share of the log. The operation is dropped if
  /// `requester` leaves before raft has accepted it.
  /// Errors: too_many_requests, request_too_large, no_space, timeouts (after
  /// Config::request_timeout), stopped, and any error from applying the operation.
  virtual void propose(Op op, ByteView body, const auth::AuthInfo& by, ApplyCallback&& done,
                       const Requester& requester = {}) = 0;
  /// Proposes an operation without a user. While authentication is enabled, an operation that needs
  /// a permission is rejected.
  void propose(Op op, ByteView body, ApplyCallback&& done) {
    propose(op, body, {}, std::move(done));
  }

  /// Calls `done` when this member has applied every write acknowledged before the call, and a
  /// quorum has confirmed the leader. A read of the store is then linearizable. Concurrent calls
  /// share one round.
  /// Errors: timeout, stopped.
  virtual void linearizable_read_notify(DoneCallback done) = 0;

  /// Returns a record of the calls that join `key` from now on. It is updated while it is in use.
  virtual std::shared_ptr<const KeySharing> observe_sharing(const std::string& /*key*/) {
    return std::make_shared<KeySharing>();
  }

  virtual AdmissionStats write_admission_stats() const { return {}; }

  /// Starts to report the revisions that this member's proposals create. Call it at most once.
  virtual void set_change_log(std::shared_ptr<ChangeLog> /*log*/) {}
};

}  // namespace truss::server
