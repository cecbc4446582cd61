#pragma once

#include "calls/context.h"
#include "calls/method.h"
#include "services/granted_keys.h"

namespace truss::api {

/// v3lockpb.Lock. Source: server/etcdserver/api/v3lock, client/v3/concurrency/mutex.go.
class LockService {
 public:
  explicit LockService(Context& context) : context_(context) {}
  /// `table` must outlive the calls and must contain the KV and Lease services.
  void register_methods(MethodTable& table);

 private:
  Context& context_;
  GrantedKeys granted_;
};

}  // namespace truss::api
