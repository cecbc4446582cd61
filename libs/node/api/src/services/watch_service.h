#pragma once

#include <deque>

#include "calls/context.h"
#include "calls/method.h"
#include "services/drain_round.h"
#include "services/watch_memory.h"

namespace truss::api {

/// etcdserverpb.Watch. Source: server/etcdserver/api/v3rpc/watch.go.
class WatchService {
 public:
  WatchService(Context& context, Runtime& runtime);
  void register_methods(MethodTable& table);
  /// Stops the threads that this service created. Idempotent.
  void stop();

 private:
  Context& context_;
  WatchBuffers buffers_{*context_.memory};
  std::vector<std::unique_ptr<Executor>> threads_;  // in addition to Context::watches
  std::deque<DrainRound> rounds_;
  std::deque<DrainRound> large_rounds_;  // for large responses; one for each of `rounds_`
  std::atomic<std::size_t> streams_opened_{0};
};

}  // namespace truss::api
