#pragma once

#include "calls/context.h"
#include "calls/method.h"

namespace truss::api {

/// v3lockpb.Lock. Source: server/etcdserver/api/v3lock, client/v3/concurrency/mutex.go.
class LockService {
 public:
  explicit LockService(Context& context) : context_(context) {}
  /// `table` must outlive the calls and must contain the KV and Lease services.
  void register_methods(MethodTable& table);

 private:
  Context& context_;
};

}  // namespace truss::api
