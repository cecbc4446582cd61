#pragma once

#include <utility>

#include "truss/apply/proposal.h"
#include "truss/server/server.h"

namespace truss::server {

/// A write on its way to raft. It borrows the caller's arguments, so the usual write copies
/// nothing.
struct WriteRequest {
  Op op;
  ByteView body;
  const auth::AuthInfo& by;
  const Requester& requester;
  ApplyCallback done;
  // These fields are set when the write is encoded. `body` is then no longer needed.
  std::uint64_t id = 0;
  SharedBytes entry{};

  void reject(Error error) { done(Unexpected(std::move(error))); }
};

/// Owns the arguments of a write that must wait.
class WaitingWrite {
 public:
  explicit WaitingWrite(WriteRequest&& write)
      : op_(write.op),
        body_(write.entry.empty() ? SharedBytes::copy(write.body) : SharedBytes()),
        by_(write.by),
        requester_(write.requester),
        done_(std::move(write.done)),
        id_(write.id),
        entry_(std::move(write.entry)) {}

  /// Call this once. The result borrows from this object.
  WriteRequest resume() {
    return {op_, body_.view(), by_, requester_, std::move(done_), id_, std::move(entry_)};
  }

 private:
  Op op_;
  SharedBytes body_;
  auth::AuthInfo by_;
  Requester requester_;
  ApplyCallback done_;
  std::uint64_t id_;
  SharedBytes entry_;
};

}  // namespace truss::server
