#pragma once

#include "calls/context.h"
#include "calls/method.h"
#include "services/waiting_calls.h"

namespace truss::api {

/// v3lockpb.Lock. Source: server/etcdserver/api/v3lock, client/v3/concurrency/mutex.go.
class LockService {
 public:
  LockService(Context& context, WaitingCalls& waiting) : context_(context), waiting_(waiting) {}
  /// `table` must outlive the calls and must contain the KV and Lease services.
  void register_methods(MethodTable& table);

 private:
  Context& context_;
  WaitingCalls& waiting_;
};

}  // namespace truss::api
