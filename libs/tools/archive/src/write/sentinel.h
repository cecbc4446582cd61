#pragma once

#include "write/inbox.h"

namespace truss::archive {

/// A call that stays open for as long as the member process that received it is reachable.
///
/// A gRPC proxy resumes a watch on whatever cluster it reaches next, and the client library
/// reconnects automatically. Neither resumes an Election/Observe call, so this call ends at every
/// restore. While it is open, all responses come from one history, however long the archiver was
/// suspended. The call observes an unused election, so it writes and receives nothing. `clock` and
/// `member` are borrowed. *Thread:* one.
class Sentinel {
 public:
  Sentinel(const Clock& clock, client::Client& member);

  /// Gives the endpoint a moment to refuse the call, and returns whether it did. This only improves
  /// the error message, because check() fails after any end of the call.
  bool is_refused();
  /// Checks that a response that arrived at `arrived` is from the history in which the call began.
  /// *Errors:* kUnavailable.
  Result<> check(MonoTime arrived = MonoTime::max()) const;

 private:
  Inbox call_;
};

}  // namespace truss::archive
