#pragma once

#include "truss/auth/auth_info.h"
#include "truss/common/bytes.h"
#include "truss/server/callbacks.h"
#include "truss/server/proposal.h"

namespace truss::server {

/// Writes, by the log, and reads. Thread: any.
class Kv {
 public:
  virtual ~Kv() = default;

  /// Agrees on one operation, then answers with what applying it gave. `body` is the operation's
  /// own canonical encoding and is copied. A compaction with `physical` set answers when its
  /// deletions are done and committed.
  /// `by`: who asked for it, which every member checks when it is applied.
  /// Errors: too_many_requests, request_too_large, no_space, timeouts (after
  /// Config::request_timeout), stopped, and whatever applying it says.
  virtual void propose(Op op, ByteView body, const auth::AuthInfo& by, ApplyCallback&& done) = 0;
  /// The same on behalf of nobody: refused while authentication is on, if it needs a permission.
  void propose(Op op, ByteView body, ApplyCallback&& done) {
    propose(op, body, {}, std::move(done));
  }
  /// A fresh unique request id (etcd's scheme: member id, milliseconds, counter).
  virtual std::uint64_t next_request_id() = 0;

  /// Runs `done` when everything acknowledged before the call has been applied here and this
  /// member's leader was still the leader: the store may then be read. Calls share one round.
  /// Errors: leader_changed, timeout, stopped.
  virtual void linearizable_read_notify(DoneCallback done) = 0;
};

}  // namespace truss::server
